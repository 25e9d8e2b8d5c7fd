use super::cache::WorkerCache;
use super::cluster::{Buffers, ClusterState};
use super::tables::Tables;
use super::walk::SplitMix64;
use super::*;
use stateright::{Checker, Model};
use std::ops::ControlFlow;
use std::time::Duration;

fn search(bounds: Bounds, symmetry: bool) -> Report {
    let search =
        Search { bounds, symmetry, threads: 2, states_max: Some(1_000_000), ..Search::of(Named::Smoke) };
    search.run(|_| {})
}

/// Small enough for stateright, with a crash and a slow disk.
fn small() -> Bounds {
    let smoke = Named::Smoke.bounds();
    Bounds { nodes: 2, terms: 2, crashes: 1, slow_disk: true, puts: 1, reads: 1, ..smoke }
}

#[test]
fn stateright_and_the_own_search_count_the_same_states() {
    let counts = [small(), Bounds { unheard: false, late: false, ..small() }].map(counted);
    assert!(counts[1] * 3 < counts[0] * 2, "{counts:?}: what standard leaves out is worth leaving out");
}

#[test]
fn stateright_is_finished_only_if_no_limit_left_out_a_state() {
    let bounds = Bounds { nodes: 2, terms: 1, ..Named::Smoke.bounds() };
    for (depth_first, threads) in [(false, 1), (false, 2), (true, 1)] {
        let unlimited = Search { bounds: bounds.clone(), depth_first, threads, ..Search::of(Named::Smoke) };
        let all = Explored::search(&unlimited);
        assert!(all.is_finished && all.generated > all.distinct);
        for (states_max, depth_max, time_max, is_finished) in [
            (Some(all.distinct), None, Some(Duration::from_secs(3600)), true),
            (Some(all.distinct - 1), None, None, false),
            (None, Some(all.distinct), None, true),
            (None, Some(2), None, false),
            (None, Some(0), None, false),
            (None, None, Some(Duration::ZERO), false),
        ] {
            let search = Search { states_max, depth_max, time_max, ..unlimited.clone() };
            assert_eq!(Explored::search(&search).is_finished, is_finished, "{search:?}");
        }
    }
}

#[test]
fn both_engines_need_the_same_depth() {
    let bounds = Bounds { nodes: 2, terms: 1, ..Named::Smoke.bounds() };
    let unlimited = Search { bounds, threads: 1, ..Search::of(Named::Smoke) };
    let needed = unlimited.run(|_| {}).progress.depth;
    for (depth, is_finished) in [(needed, true), (needed - 1, false)] {
        let search = Search { depth_max: Some(depth), ..unlimited.clone() };
        assert_eq!(search.run(|_| {}).end == End::Exhausted, is_finished);
        assert_eq!(Explored::search(&search).is_finished, is_finished);
    }
}

fn counted(bounds: Bounds) -> usize {
    let checker =
        RaftModel { bounds: bounds.clone() }.checker().target_state_count(3_000_000).spawn_bfs().join();
    checker.assert_properties();
    let own = search(bounds.clone(), false);
    assert_eq!(own.end, End::Exhausted, "{own:?}");
    assert_eq!(own.progress.distinct, checker.unique_state_count());
    let deep =
        Search { bounds: bounds.clone(), symmetry: false, depth_first: true, ..Search::of(Named::Smoke) };
    assert_eq!(deep.run(|_| {}).progress.distinct, own.progress.distinct);
    let mirrored = search(bounds, true);
    let (less, all) = (mirrored.progress.distinct, own.progress.distinct);
    assert!(less < all * 6 / 10, "{less} of {all} states: two nodes have two names");
    assert!(own.sometimes.iter().all(|(_, seen)| *seen), "{:?}", own.sometimes);
    all
}

/// Only one of several symmetric states is expanded, whichever is found first. The result must not depend on that.
#[test]
fn symmetric_states_have_symmetric_successors() {
    for named in [Named::Smoke, Named::Standard, Named::Deep] {
        let tables = Tables::new(named.bounds(), true);
        let cache = &mut WorkerCache::new(&tables);
        let (mut buffers, mut rng) = (Buffers::default(), SplitMix64(1));
        for walk in 0..50 {
            let mut cluster = ClusterState::first(cache);
            for step in 0..60 {
                let mut clusters = Vec::new();
                let mut names = after(&cluster, cache, &mut buffers, |next| clusters.push(next));
                names.sort_unstable();
                for mirror in 1..tables.mirrors() {
                    let image = cluster.mirror(cache, mirror);
                    assert_eq!(image.hash(cache), cluster.hash(cache), "{named}: walk {walk}, step {step}");
                    let mut others = after(&image, cache, &mut buffers, |_| {});
                    others.sort_unstable();
                    assert_eq!(others, names, "{named}: walk {walk}, step {step}, mirror {mirror}");
                }
                if clusters.is_empty() {
                    break;
                }
                cluster = clusters.swap_remove(rng.below(clusters.len()));
            }
        }
    }
}

/// Returns the hashes of all successors.
fn after(
    cluster: &ClusterState,
    cache: &mut WorkerCache<'_>,
    buffers: &mut Buffers,
    mut see: impl FnMut(ClusterState),
) -> Vec<u64> {
    let mut names = Vec::new();
    let _ = cluster.expand(cache, buffers, |cache, next| {
        let mut there = ClusterState::default();
        next.build(&mut there);
        assert_eq!(next.hash, there.hash(cache));
        names.push(next.hash);
        see(there);
        ControlFlow::Continue(())
    });
    names
}

#[test]
fn walks_do_not_depend_on_the_number_of_threads() {
    let bounds = Named::Deep.bounds();
    let walks = Walks { bounds, seed: 7, steps_max: 60, walks_max: 300, time_max: None, threads: 1 };
    let (one, two) = (walks.run(), Walks { threads: 2, ..walks.clone() }.run());
    assert_eq!((one.walks, one.steps), (two.walks, two.steps));
    assert!(one.counterexample.is_none(), "{:?}", one.counterexample);
}

/// Parsing a written script must give the same actions again.
#[test]
fn scripts_survive_a_round_trip() {
    let bounds = small();
    let walks =
        Walks { bounds: bounds.clone(), seed: 1, steps_max: 1, walks_max: 1, time_max: None, threads: 1 };
    assert!(walks.run().counterexample.is_none());
    let text = "# why\ncluster nodes=3 pre_vote=false check_quorum=false\nhold 1 sync=true\nhold 2 sync=true\nhold 3 sync=true\ncampaign 1\n\
                persist 1 1\nreceive 1 2 1\n---\nn1 is candidate\n\npersist 2 1\nreceive 2 1 1\npersist 1 1\npropose 1 7\n";
    let script = Script::parse(text).unwrap();
    let actions: Vec<Action> = script.play().0.into_iter().map(|(action, _)| action).collect();
    let shown: Vec<String> = actions.iter().map(ToString::to_string).collect();
    assert_eq!(actions.len(), 7, "{shown:#?}");
    let broken = PropertyViolation::Linearizability;
    let bounds = Bounds { nodes: 3, crashes: 1, slow_disk: true, ..bounds };
    let again = Script::write(&bounds, &Counterexample { actions: actions.clone(), broken });
    let back: Vec<Action> =
        Script::parse(&again).unwrap().play().0.into_iter().map(|(action, _)| action).collect();
    assert_eq!(back, actions, "{again}");
    for (bad, why) in [
        ("campaign 1", "begins with"),
        ("cluster nodes=9", "9 nodes"),
        ("cluster nodes=3\nfly 1", "`fly`"),
        ("cluster nodes=3\ncampaign 4", "no node 4"),
    ] {
        let error = Script::parse(bad).unwrap_err().to_string();
        assert!(error.contains(why), "{error}");
    }
}

/// Returns the stored counterexamples of planted bugs. They are among the core's golden scripts, each in a file named
/// after its bug.
fn counterexamples() -> Vec<(String, Script)> {
    let dir = std::path::Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("../../server/raft/tests/scripts/counterexamples");
    let files = std::fs::read_dir(&dir).unwrap_or_else(|error| panic!("{}: {error}", dir.display()));
    let mut found: Vec<(String, Script)> = files
        .map(|file| {
            let path = file.expect("it can be listed").path();
            let name = path.file_stem().and_then(|name| name.to_str()).expect("a name").to_string();
            let text = std::fs::read_to_string(&path).expect("it can be read");
            (name, Script::parse(&text).unwrap_or_else(|error| panic!("{}: {error}", path.display())))
        })
        .collect();
    found.sort_by(|(one, _), (other, _)| one.cmp(other));
    assert!(found.len() >= 6, "{} counterexamples", found.len());
    found
}

#[test]
fn stored_counterexamples_pass_on_the_real_core() {
    for (name, script) in counterexamples() {
        let (done, _) = script.play();
        let broken = done.into_iter().find_map(|(_, replayed)| replayed.broken);
        assert_eq!(broken, None, "{name}");
    }
}

#[cfg(feature = "plant")]
#[test]
fn stored_counterexamples_fail_with_their_planted_bug() {
    for (name, mut script) in counterexamples() {
        script.bounds.mutation = Some(name.parse().expect("the name of a mutation"));
        let (done, _) = script.play();
        assert!(done.last().is_some_and(|(_, replayed)| replayed.broken.is_some()), "{name}");
    }
}
