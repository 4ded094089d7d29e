/**
 * A NestJS app that starts and closes the engine with its own lifecycle. Install and compile it in
 * this folder, then run as many instances as you like, even concurrently:
 *
 *     npm install && npx tsc && node dist/main.js [DIRECTORY]
 */
import "reflect-metadata";
import { Inject, Injectable, Module } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import { type EngineClient, SharedEngine } from "d-engine";
import { ENGINE_CLIENT, EngineModule } from "d-engine/adapters/nestjs";
import { counter } from "d-engine/coordination";

@Injectable()
class Starts {
  constructor(@Inject(ENGINE_CLIENT) private readonly client: EngineClient) {}

  async count(): Promise<number> {
    await using starts = counter(this.client, "starts");
    return await starts.add(1);
  }
}

const directory = process.argv[2] ?? "./data/nestjs";

@Module({
  imports: [EngineModule.forRoot(() => SharedEngine.start(directory))],
  providers: [Starts],
})
class AppModule {}

const app = await NestFactory.createApplicationContext(AppModule, { logger: ["error"] });
console.log(`start number ${await app.get(Starts).count()}`);
await app.close();
