//! Checks the connection to one node with a Rust client generated only from the .proto files:
//!
//!     interop --wire HOST:PORT [CA.pem]
//!
//! Prints one JSON line for each check: {"name": ..., "problem": null or text}. Exits with 1 if
//! any failed. The checks mirror ../go/wire.go.

use std::time::Duration;

use tonic::transport::{Certificate, Channel, ClientTlsConfig, Endpoint};
use tonic::{Code, Request, Status, Streaming};

use contract::d_engine::client::raft_client_service_client::RaftClientServiceClient;
use contract::d_engine::client::write_command::{Insert, Operation};
use contract::d_engine::client::{
    ClientReadRequest, ClientResult, ClientWriteRequest, ReadConsistencyPolicy, WatchEventType,
    WatchRequest, WatchResponse, WriteCommand, client_response::SuccessResult,
};

mod contract {
    #![allow(clippy::all)]
    include!(concat!(env!("OUT_DIR"), "/contract.rs"));
}

type Problem = Box<dyn std::error::Error + Send + Sync>;
type Checked = Result<(), Problem>;

const TIMEOUT: Duration = Duration::from_secs(10);
const LARGE_BYTES: usize = 1 << 20; // the maximum value size
const CALLS_AT_ONCE: usize = 200;
const CANCELED_CALLS: usize = 20;
const UNREAD_EVENTS: u8 = 12;
const UNREAD_BYTES: usize = 256 << 10; // 3 MiB in total, below a node's per-reader buffer

/// One connection, which all calls of a check share.
#[derive(Clone)]
struct Wire(RaftClientServiceClient<Channel>);

#[tokio::main]
async fn main() -> Result<(), Problem> {
    let args: Vec<String> = std::env::args().skip(1).collect();
    let (address, ca_file) = match args.as_slice() {
        [flag, address] if flag == "--wire" => (address, None),
        [flag, address, ca_file] if flag == "--wire" => (address, Some(ca_file)),
        _ => return Err("usage: interop --wire HOST:PORT [CA.pem]".into()),
    };
    let connect = async || -> Result<Wire, Problem> {
        let (scheme, tls) = match ca_file {
            None => ("http", None),
            Some(file) => {
                let authority = Certificate::from_pem(std::fs::read(file)?);
                (
                    "https",
                    Some(ClientTlsConfig::new().ca_certificate(authority)),
                )
            }
        };
        let mut endpoint = Endpoint::from_shared(format!("{scheme}://{address}"))?;
        if let Some(tls) = tls {
            endpoint = endpoint.tls_config(tls)?;
        }
        Ok(Wire(RaftClientServiceClient::new(
            endpoint.connect().await?,
        )))
    };
    let results = [
        (
            "messages of all sizes arrive intact in both directions",
            sizes(connect().await?).await,
        ),
        (
            "many calls share a connection",
            many_calls(connect().await?).await,
        ),
        (
            "a deadline ends only its own call",
            deadline(connect().await?).await,
        ),
        (
            "canceled calls end and leave the connection usable",
            cancellation(connect().await?).await,
        ),
        (
            "a slow reader misses nothing and blocks no other call",
            slow_reader(connect().await?).await,
        ),
    ];
    for (name, result) in &results {
        let problem = result.as_ref().err().map(ToString::to_string);
        println!(
            "{}",
            serde_json::json!({ "name": name, "problem": problem })
        );
    }
    std::process::exit(results.iter().any(|(_, result)| result.is_err()).into())
}

fn within<T>(limit: Duration, message: T) -> Request<T> {
    let mut request = Request::new(message);
    request.set_timeout(limit);
    request
}

fn expect<T: PartialEq + std::fmt::Debug>(what: &str, actual: T, expected: T) -> Checked {
    if actual == expected {
        return Ok(());
    }
    Err(format!("{what}: expected {expected:?}, got {actual:?}").into())
}

impl Wire {
    async fn put(&mut self, key: &str, value: Vec<u8>) -> Checked {
        let insert = Insert {
            key: key.into(),
            value,
            ..Default::default()
        };
        let command = WriteCommand {
            operation: Some(Operation::Insert(insert)),
            ..Default::default()
        };
        let request = ClientWriteRequest {
            command: Some(command),
            ..Default::default()
        };
        let response = self
            .0
            .handle_client_write(within(TIMEOUT, request))
            .await?
            .into_inner();
        expect("the code of a put", response.error, 0)
    }

    async fn get(&mut self, keys: &[String]) -> Result<Vec<ClientResult>, Problem> {
        let request = ClientReadRequest {
            keys: keys.iter().map(|key| key.as_bytes().to_vec()).collect(),
            consistency_policy: Some(ReadConsistencyPolicy::LinearizableRead.into()),
            ..Default::default()
        };
        let response = self
            .0
            .handle_client_read(within(TIMEOUT, request))
            .await?
            .into_inner();
        match response.success_result {
            Some(SuccessResult::ReadData(data)) => Ok(data.results),
            _ => Err(format!("a read returned {response:?}").into()),
        }
    }

    /// Returns once the first message confirms the watch.
    async fn watch(
        &mut self,
        key: &str,
        limit: Duration,
    ) -> Result<Streaming<WatchResponse>, Problem> {
        let request = WatchRequest {
            key: key.into(),
            ..Default::default()
        };
        let mut events = self.0.watch(within(limit, request)).await?.into_inner();
        let first = events.message().await?.ok_or("the watch ended")?;
        expect(
            "the first message",
            first.event_type(),
            WatchEventType::Progress,
        )?;
        Ok(events)
    }
}

/// Tests lengths around the 16,384 bytes of a frame and the 65,535 of the initial window.
async fn sizes(mut wire: Wire) -> Checked {
    let mut keys = Vec::new();
    for length in [
        0,
        1,
        16_300,
        16_384,
        65_535,
        65_536,
        LARGE_BYTES,
        LARGE_BYTES,
    ] {
        let key = format!("wire/size/{}", keys.len());
        let value = vec![keys.len() as u8; length];
        wire.put(&key, value.clone()).await?;
        let results = wire.get(std::slice::from_ref(&key)).await?;
        if results.len() != 1 || results[0].value != value {
            return Err(format!("{length} bytes came back corrupted").into());
        }
        keys.push(key);
    }
    expect(
        "values in one response",
        wire.get(&keys).await?.len(),
        keys.len(),
    )
}

async fn many_calls(mut wire: Wire) -> Checked {
    wire.put("wire/many", b"value".to_vec()).await?;
    let calls: Vec<_> = (0..CALLS_AT_ONCE)
        .map(|_| {
            let mut wire = wire.clone();
            tokio::spawn(async move { wire.get(&["wire/many".to_owned()]).await })
        })
        .collect();
    for call in calls {
        expect("results", call.await??.len(), 1)?;
    }
    Ok(())
}

async fn deadline(mut wire: Wire) -> Checked {
    let mut lasting = wire.watch("wire/lasting", TIMEOUT).await?;
    let mut short = wire.watch("wire/short", Duration::from_millis(200)).await?;
    let ended = until_ended(&mut short).await;
    // tonic stops enforcing the deadline once a response begins, so the node must enforce it.
    if ended.code() != Code::DeadlineExceeded {
        return Err(format!("expected the deadline to pass, got {ended}").into());
    }
    lasting.message().await?.ok_or("another call ended, too")?;
    Ok(())
}

async fn until_ended(events: &mut Streaming<WatchResponse>) -> Status {
    loop {
        match events.message().await {
            Ok(Some(_)) => (),
            Ok(None) => return Status::ok("the stream ended"),
            Err(status) => return status,
        }
    }
}

/// Cancels calls by dropping them. The test later checks that the node has none left.
async fn cancellation(mut wire: Wire) -> Checked {
    for _ in 0..CANCELED_CALLS {
        drop(wire.watch("wire/canceled", TIMEOUT).await?);
    }
    wire.put("wire/canceled", b"served on".to_vec()).await
}

/// Lets more data queue up than any window holds, then reads all of it.
async fn slow_reader(mut wire: Wire) -> Checked {
    let mut events = wire.watch("wire/slow", 3 * TIMEOUT).await?;
    for event in 0..UNREAD_EVENTS {
        wire.put("wire/slow", vec![event; UNREAD_BYTES]).await?;
    }
    let mut event = 0;
    while event < UNREAD_EVENTS {
        let response = events.message().await?.ok_or("the watch ended")?;
        if response.event_type() == WatchEventType::Progress {
            continue;
        }
        if response.value != vec![event; UNREAD_BYTES] {
            let (kind, length) = (response.event_type(), response.value.len());
            return Err(format!("event {event} of type {kind:?} has {length} bytes").into());
        }
        event += 1;
    }
    Ok(())
}
