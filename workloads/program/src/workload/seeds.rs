//! Pins the requests of released seeds, on which replays and `assay sim` depend.

use super::{Mix, Overrides, WorkloadName};
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};
use workload::{Append, Bank, Generator, Register, Set, Space, Txn, Workload};

/// FNV-1a.
fn hash(requests: impl Iterator<Item = Value>) -> u32 {
    let text = Value::from_iter(requests).to_string();
    text.bytes().fold(0x811c_9dc5, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(0x100_0193))
}

fn of_etcd<W: Workload>(create: fn(Space) -> W) -> u32 {
    let workload = create(Space::new("", "any"));
    let mut generator = workload.generator(7);
    let load: Vec<_> = (0..1000).map(|_| generator.next()).collect();
    let all = load.into_iter().chain(generator.final_reads()).map(|op| workload.invocation(&op));
    hash(all.map(|call| json!([call.f, call.key, call.value])))
}

fn of_protocol(name: WorkloadName) -> u32 {
    let mut rng = ChaCha8Rng::seed_from_u64(7);
    let mut maelstrom = Overrides::of_load("value-bytes=9,steps=7,amount=30").unwrap();
    maelstrom.is_maelstrom = true;
    let mut all = Vec::new();
    for given in [Overrides::default(), maelstrom] {
        let mut workload = name.create(&Mix::default().with(name, &given));
        for _ in 0..1000 {
            let request = workload.probe(&mut rng).unwrap_or_else(|| workload.next(&mut rng));
            workload.on_ok(&request, &Value::Null);
            all.extend(workload.revisit(&mut rng).into_iter().chain([request]));
        }
        all.extend(workload.final_reads().into_iter().chain([workload.any_write()]));
    }
    hash(all.into_iter().map(|request| request.body.into()))
}

#[test]
fn released_seeds_keep_their_requests() {
    let etcd = [
        of_etcd(Register::new),
        of_etcd(Append::new),
        of_etcd(Set::new),
        of_etcd(Txn::new),
        of_etcd(Bank::new),
    ];
    assert_eq!(etcd, [20864792, 1697668390, 3358017905, 787343862, 1360672185]);
    let released = [
        571749925, 134690713, 813360528, 3037238847, 1308507875, 4022725961, 3466807640, 3203974494,
        3058504107, 3001259888, 2823752361, 2823752361, 3939598092, 3361634720,
    ];
    assert_eq!(WorkloadName::ALL.map(of_protocol), released);
}
