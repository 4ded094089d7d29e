# A d-engine node, made of this checkout:  docker build -f deploy/Dockerfile -t d-engine .
FROM node:24-slim AS build
WORKDIR /src
COPY . .
RUN npm ci
RUN mkdir /archives && npm pack --pack-destination /archives
RUN npm install --prefix /opt/d-engine --no-audit --no-fund /archives/*.tgz

FROM node:24-slim
COPY --from=build /opt/d-engine /opt/d-engine
RUN ln -s /opt/d-engine/node_modules/.bin/d-engine /usr/local/bin/d-engine
# A new named volume gets the owner of the directory that it is mounted on, and otherwise belongs to root.
RUN install -d -o node -g node -m 0700 /var/lib/d-engine /var/lib/d-engine-backups
USER node
ENV NODE_ENV=production
ENV D_ENGINE__SERVER__DATA_DIR=/var/lib/d-engine
# [::] accepts IPv4 and IPv6, and also works where IPv6 is disabled.
ENV D_ENGINE__CLUSTER__LISTEN_ADDRESS=[::]:9081
ENV D_ENGINE__SERVER__ADMIN_LISTEN_ADDRESS=[::]:9091
VOLUME /var/lib/d-engine
EXPOSE 9081 9091
# Live, not ready: a node that waits for the others is well. Reading a long log back counts as starting.
HEALTHCHECK --interval=10s --timeout=5s --start-period=10m --retries=3 \
  CMD ["node", "-e", "fetch('http://127.0.0.1:9091/health/live').then((r) => process.exit(r.ok ? 0 : 1), () => process.exit(1))"]
# Without a shell between: the node itself gets SIGTERM, and hands over.
ENTRYPOINT ["d-engine"]
CMD ["start"]
