//! Generates the client from the .proto files.

fn main() -> std::io::Result<()> {
    let root = "../../../../packages/proto/proto";
    tonic_prost_build::configure()
        .build_server(false)
        .include_file("contract.rs")
        .compile_protos(&[format!("{root}/client/client_api.proto")], &[root.into()])
}
