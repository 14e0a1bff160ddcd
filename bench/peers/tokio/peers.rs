//! peers.rs - the benchmarks of messages and spawns in bench/method.md, with Tokio's tasks and unbounded channels.
//!
//!     tokio-peers --only NAME --cores N [--quick] [--json]
//!     tokio-peers --list
use std::future::Future;
use std::time::{Duration, Instant};
use tokio::sync::mpsc::{unbounded_channel as mailbox, UnboundedSender as Address};
use tokio::sync::oneshot;
use tokio::task::{spawn, JoinHandle};
use tokio::time::timeout;

/// Starts a task that does so many operations and returns their time.
type Benchmark = fn(u64) -> JoinHandle<Duration>;

/// Name, operations, operations with --quick.
const BENCHMARKS: &[(&str, u64, u64, Benchmark)] = &[
    ("savina_pingpong", 800_000, 40_000, |n| spawn(repeated(pingpong, 40_000, n))),
    ("savina_ring", 2_000_000, 100_000, |n| spawn(repeated(savina_ring, 100_000, n))),
    ("savina_count", 3_000_000, 150_000, |n| spawn(repeated(|n| add_up(1, n), 1_000_000, n))),
    ("ring100k", 5_000_000, 250_000, |n| spawn(ring(100_000, n))),
    ("count8", 10_000_000, 500_000, |n| spawn(add_up(8, n))),
    ("spawn_seq", 1_000_000, 50_000, |n| spawn(spawn_in_batches(1, n))),
    ("spawn", 1_000_000, 50_000, |n| spawn(spawn_in_batches(n, n))),
    ("skynet", 1_000_000, 100_000, |n| spawn(skynet(n))),
    ("big", 2_000_000, 100_000, |n| spawn(big(n))),
    ("call", 500_000, 25_000, |n| spawn(call(n))),
];

/// Does `count` operations in runs of `size`.
async fn repeated<Run: Future>(run: fn(u64) -> Run, size: u64, count: u64) -> Duration {
    let (start, size) = (Instant::now(), size.min(count));
    for _ in 0..count / size {
        run(size).await;
    }
    start.elapsed()
}

async fn pingpong(count: u64) {
    let (ponger, mut pings) = mailbox::<Address<()>>();
    let (me, mut pongs) = mailbox();
    spawn(async move {
        while let Some(from) = pings.recv().await {
            from.send(()).unwrap();
        }
    });
    for _ in 0..count {
        ponger.send(me.clone()).unwrap();
        pongs.recv().await.unwrap();
    }
}

/// A member that ends closes the channel of the next one.
async fn savina_ring(hops: u64) {
    let (mut members, inboxes): (Vec<_>, Vec<_>) = (0..100).map(|_| mailbox::<u64>()).unzip();
    members[0].send(hops).unwrap();
    members.rotate_left(1);
    let mut tasks = Vec::new();
    for (mut inbox, next) in inboxes.into_iter().zip(members) {
        tasks.push(spawn(async move {
            let mut count = 0;
            while let Some(left @ 1..) = inbox.recv().await {
                next.send(left - 1).unwrap();
                count += 1;
            }
            count
        }));
    }
    let mut total = 0;
    for task in tasks {
        total += task.await.unwrap();
    }
    assert_eq!(total, hops);
}

/// The first round is not counted.
async fn ring(size: usize, count: u64) -> Duration {
    let (me, mut done) = mailbox();
    let (members, inboxes): (Vec<_>, Vec<_>) = (0..size).map(|_| mailbox()).unzip();
    for (i, mut inbox) in inboxes.into_iter().enumerate() {
        let (next, parent) = (members[(i + 1) % size].clone(), me.clone());
        spawn(async move {
            while let Some(left) = inbox.recv().await {
                match left {
                    0 => parent.send(i as u64).unwrap(),
                    _ => next.send(left - 1).unwrap(),
                }
            }
        });
    }
    members[0].send(size as u64).unwrap();
    done.recv().await.unwrap();
    let start = Instant::now();
    members[0].send(count).unwrap();
    assert_eq!(done.recv().await, Some(count % size as u64));
    start.elapsed()
}

async fn add_up(producers: u64, count: u64) -> Duration {
    let start = Instant::now();
    let (me, mut items) = mailbox();
    let each = count / producers;
    for _ in 0..producers {
        let consumer = me.clone();
        spawn(async move { (1..=each).for_each(|i| consumer.send(i).unwrap()) });
    }
    let mut total = 0;
    for _ in 0..count {
        total += items.recv().await.unwrap();
    }
    assert_eq!(total, producers * each * (each + 1) / 2);
    start.elapsed()
}

async fn spawn_in_batches(batch: u64, count: u64) -> Duration {
    let start = Instant::now();
    let (me, mut done) = mailbox();
    for _ in 0..count / batch {
        for _ in 0..batch {
            let parent = me.clone();
            spawn(async move { parent.send(()).unwrap() });
        }
        for _ in 0..batch {
            done.recv().await.unwrap();
        }
    }
    start.elapsed()
}

fn skynet_node(first: u64, size: u64) -> JoinHandle<u64> {
    spawn(async move {
        if size == 1 {
            return first;
        }
        let children: Vec<_> = (0..10).map(|i| skynet_node(first + i * size / 10, size / 10)).collect();
        let mut total = 0;
        for child in children {
            total += child.await.unwrap();
        }
        total
    })
}

async fn skynet(leaves: u64) -> Duration {
    let start = Instant::now();
    assert_eq!(skynet_node(0, leaves).await.unwrap(), leaves * (leaves - 1) / 2);
    start.elapsed()
}

async fn big(count: u64) -> Duration {
    #[derive(Debug)]
    enum Message {
        Ping(usize),
        Pong,
        Stop,
    }
    const CROWD: usize = 200;
    let (me, mut done) = mailbox();
    let (all, inboxes): (Vec<_>, Vec<_>) = (0..CROWD).map(|_| mailbox()).unzip();
    let start = Instant::now();
    let mut tasks = Vec::new();
    for (number, mut inbox) in inboxes.into_iter().enumerate() {
        let (all, parent) = (all.clone(), me.clone());
        tasks.push(spawn(async move {
            let (mut random, mut answered) = (number as u32, 0);
            for left in (0..=count / 2 / CROWD as u64).rev() {
                random = random.wrapping_mul(69069).wrapping_add(1);
                let other = (random >> 16) as usize % (CROWD - 1);
                match left {
                    0 => parent.send(()).unwrap(),
                    _ => all[other + usize::from(other >= number)].send(Message::Ping(number)).unwrap(),
                }
                while let Some(Message::Ping(from)) = inbox.recv().await {
                    all[from].send(Message::Pong).unwrap();
                    answered += 1;
                }
            }
            answered
        }));
    }
    for _ in 0..CROWD {
        done.recv().await.unwrap();
    }
    let time = start.elapsed();
    let mut total = 0;
    for (address, task) in all.iter().zip(tasks) {
        address.send(Message::Stop).unwrap();
        total += task.await.unwrap();
    }
    assert_eq!(total, count / 2);
    time
}

/// Each call has a timeout, as in Engset and Erlang.
async fn call(count: u64) -> Duration {
    let (server, mut requests) = mailbox::<(u64, oneshot::Sender<u64>)>();
    spawn(async move {
        let mut total = 0;
        while let Some((add, reply)) = requests.recv().await {
            total += add;
            reply.send(total).unwrap();
        }
    });
    let start = Instant::now();
    for i in 1..=count {
        let (reply, answer) = oneshot::channel();
        server.send((1, reply)).unwrap();
        assert_eq!(timeout(Duration::from_secs(5), answer).await, Ok(Ok(i)));
    }
    start.elapsed()
}

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let (mut name, mut cores, mut is_quick) = (String::new(), 1, false);
    let mut arguments = std::env::args().skip(1);
    while let Some(argument) = arguments.next() {
        match argument.as_str() {
            "--list" => {
                BENCHMARKS.iter().for_each(|row| println!("{}", row.0));
                return Ok(());
            }
            "--only" => name = arguments.next().ok_or("--only needs a name")?,
            "--cores" => cores = arguments.next().ok_or("--cores needs a number")?.parse()?,
            "--quick" => is_quick = true,
            "--json" => {}
            _ => return Err(format!("unknown argument {argument}").into()),
        }
    }
    let &(_, full, quick, run) = BENCHMARKS.iter().find(|row| row.0 == name).ok_or("no such benchmark: see --list")?;
    let count = if is_quick { quick } else { full };
    let mut builder = tokio::runtime::Builder::new_multi_thread();
    if name == "call" {
        builder.enable_time(); // the other benchmarks do not pay for the timer driver
    }
    let runtime = builder.worker_threads(cores).build()?;
    let time = runtime.block_on(async { run(count).await })?;
    println!(
        r#"{{"bench":"{name}","impl":"tokio","version":"{}","cores":{cores},"ops":{count},"ns_per_op":{:.2}}}"#,
        option_env!("PEER_VERSION").unwrap_or("Tokio"),
        time.as_nanos() as f64 / count as f64
    );
    Ok(())
}
