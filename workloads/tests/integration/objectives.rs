//! Drawn behaviours of a store, through the real generator and a real adapter.

use crate::adapter_load::bench;
use crate::support::folder::Folder;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::json;

const REQUESTS: usize = 100;
const SLOW_S: f64 = 0.3;
const SYSTEM: &str = "nodes = 1\nport = 17100\nstart = 'exec sleep 600'\nready = 'true'\nadapter = 'exec python3 adapter.py'\n";
/// Each write takes the next entry of a script: its time in s, and whether it is refused.
const ADAPTER: &str = "import json, time
from maelstrom import Node
node, script = Node(), json.load(open('script.json'))

@node.on('write')
def write(request):
    seconds, is_refused = script.pop()
    time.sleep(seconds)
    node.error(request, 11, 'busy') if is_refused else node.reply(request, {'type': 'write_ok'})

node.on('read')(lambda request: node.error(request, 20, 'no such key'))
node.run(threads=100)
";

#[test]
fn outcomes_follow_from_the_single_requests() {
    for seed in 0..3 {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let [slow_share, refused_share] = [(); 2].map(|()| rng.random_range(0.1..0.4));
        let draw =
            |_| (if rng.random_bool(slow_share) { SLOW_S } else { 0.0 }, rng.random_bool(refused_share));
        let script: Vec<(f64, bool)> = (0..REQUESTS).map(draw).collect();
        let slow = script.iter().filter(|(seconds, _)| *seconds > 0.0).count();
        let refused = script.iter().filter(|(_, is_refused)| *is_refused).count();
        let dir = Folder::new();
        dir.write("script.json", &json!(script).to_string());
        dir.write("adapter.py", ADAPTER);
        dir.write("store.toml", SYSTEM);
        // A busy machine makes no request quicker, and none slower than the deadline.
        let expected = [
            (format!("errors<{refused}.5%"), "met"),
            (format!("errors<{}.5%", refused - 1), "missed"),
            // With a limit just at the slow time, any lag of the generator would leave it undecided.
            (format!("p{}<{}s", REQUESTS - slow + 1, SLOW_S / 2.0), "missed"),
            ("max<60s".to_owned(), "met"),
        ];
        let require = expected.iter().map(|(objective, _)| &**objective).collect::<Vec<_>>().join(",");
        let args = format!(
            "--system-file store.toml --cluster local --rate 50 --time-limit 2s --deadline 60s --require {require}"
        );
        let Some((status, results)) = bench(&dir, &args) else { return };
        assert_eq!(status, 1, "seed {seed}: {}", results["reasons"]);
        for (at, (objective, outcome)) in expected.iter().enumerate() {
            let judged = &results["objectives"][at];
            let sentence = judged["sentence"].as_str().unwrap_or_default();
            assert!(sentence.contains(&format!("over {REQUESTS} operations (put)")), "seed {seed}: {judged}");
            let is_spoiled = judged["outcome"] == "undecided" && results["invalid"] != json!([]);
            assert!(judged["outcome"] == *outcome || is_spoiled, "seed {seed}: {objective}: {judged}");
        }
    }
}
