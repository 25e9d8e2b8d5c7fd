"""Measures how many random mutants of the server the searches find, and how many of the others the tests find.

Takes the sources of the commit HEAD. The same command continues an interrupted measurement.

1. The seed draws mutants of the crates below `server`, from the list of `cargo-mutants`.
2. Each mutant faces 1,000 simulated clusters, the model if it is in the Raft core, and one real run.
3. The mutants that are left face the tests of these crates and of `tests/e2e`.

An anomaly counts as found. A hang, a crash, a refusal to start or a missing verdict counts only if the search then passes
without the mutant, and fails with it again.

`target/unseen/SEED/survivors.md` has the diff of each mutant that nothing has found. In that folder, `UNSEEN_MUTANT=17 ./assay
sim` searches longer. A mutant that a client or an operator could notice only by speed is harmless, and any other survivor is a
miss. The score is found / (found + misses). A sample that has led to changes of the checks, as that of seed 13 has, no longer
measures them fairly, so take a new seed.
"""

import argparse
import json
import shutil
import signal
import subprocess
import sys
from collections import Counter
from collections.abc import Callable
from concurrent.futures import Executor, ThreadPoolExecutor
from dataclasses import asdict
from functools import partial
from pathlib import Path
from typing import Any

from build import build, build_tests
from draw import Mutant, draw
from search import Search, Searcher, searches, tests

REPOSITORY = Path(__file__).resolve().parents[2]
# A function may run in hundreds of tests.
NAMED_MAX = 10
Json = dict[str, Any]
# Runs without a mutant what these mutants will face, and returns what has passed.
Passing = Callable[[list[Mutant], Searcher, Executor], list[Search]]


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="python3 .ci/unseen", description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter
    )
    parser.add_argument("--seed", type=int, default=1, help="seed of the draw and of the searches")
    parser.add_argument("--count", type=int, default=100, help="number of mutants")
    parser.add_argument("--profile", default="release", help="cargo's profile")
    parser.add_argument("--seeds", type=int, default=1000, help="simulated clusters for each mutant")
    parser.add_argument("--walks", type=int, default=100_000, help="walks of the model in each configuration")
    parser.add_argument("--run-flags", default="--settings swarm --time-limit 60s", help="flags of the real run")
    parser.add_argument("--jobs", type=int, default=2, help="mutants at a time; a real run mostly waits")
    parser.add_argument("--out", type=Path, default=REPOSITORY / "target/unseen", help="gets a folder for the seed")
    return parser.parse_args()


def prepare(out: Path, options: Json) -> Json:
    """Draws the mutants and builds their program, unless an earlier command has done so."""
    file, tree = out / "draw.json", out / "tree"
    if file.exists():
        stored: Json = json.loads(file.read_text())
        if stored["options"] != options:
            sys.exit(f"{out} holds a measurement with {stored['options']}; use these options, or another --out")
        return stored
    if not shutil.which("cargo-mutants"):
        sys.exit("cargo-mutants is missing; install it with `cargo install --locked cargo-mutants`")
    commit = subprocess.check_output(["git", "rev-parse", "--short", "HEAD"], cwd=REPOSITORY, text=True).strip()
    shutil.rmtree(tree, ignore_errors=True)
    tree.mkdir(parents=True)
    archive = subprocess.check_output(["git", "archive", commit], cwd=REPOSITORY)
    # With the commit's times, cargo would mistake an earlier build in CARGO_TARGET_DIR for this one.
    subprocess.run(["tar", "--extract", "--touch"], input=archive, cwd=tree, check=True)
    drawn = draw(tree, options["seed"])
    program, mutants = build(tree, drawn, options["count"], options["profile"])
    shutil.copy(program, out / "assay")
    stored = {"options": options, "commit": commit, "listed": len(drawn), "mutants": list(map(asdict, mutants))}
    stored["tests"] = build_tests(tree)
    store(file, stored)
    return stored


def store(file: Path, content: Json) -> None:
    """An interrupt leaves the old content or the new one."""
    temporary = file.with_suffix(".tmp")
    temporary.write_text(json.dumps(content, indent=1) + "\n")
    temporary.replace(file)


def look_for(mutant: Mutant, searcher: Searcher, all_searches: list[Search]) -> Json:
    ran_in = []
    for search in all_searches:
        if mutant.file.startswith(search.folder):
            how, has_run = searcher.look_for(mutant, search)
            ran_in += [search.name] if has_run else []
            if how:
                return {"found": f"{search.name}: {how}", "ran_in": ran_in}
    return {"found": None, "ran_in": ran_in}


def passing_searches(all_searches: list[Search], mutants: list[Mutant], searcher: Searcher, _: Executor) -> list[Search]:
    needed = [search for search in all_searches if any(mutant.file.startswith(search.folder) for mutant in mutants)]
    for search in needed:
        searcher.passes_baseline(search)
        print(f"{search.name} passes without a mutant in {searcher.baselines[search.name].seconds:.0f} s", flush=True)
    return needed


def passing_tests(all_tests: list[Search], _: list[Mutant], searcher: Searcher, pool: Executor) -> list[Search]:
    """The quickest come first. Tests that read the sources fail here, since the mutants are written into those."""
    passing = []
    for test, passes in zip(all_tests, pool.map(searcher.passes_baseline, all_tests), strict=True):
        if passes:
            passing.append(test)
        else:
            print(f"left out, since it fails without a mutant: {searcher.log(test, 0)}", flush=True)
    print(f"{len(passing)} tests pass without a mutant", flush=True)
    return sorted(passing, key=lambda test: searcher.baselines[test.name].seconds)


def measure(file: Path, mutants: list[Mutant], searcher: Searcher, jobs: int, passing: Passing) -> dict[Mutant, Json]:
    """Looks for each mutant that has no result in the file yet."""
    results: Json = json.loads(file.read_text()) if file.exists() else {}
    left = [mutant for mutant in mutants if str(mutant.number) not in results]
    with ThreadPoolExecutor(jobs) as pool:
        try:
            usable = passing(left, searcher, pool) if left else []
            for mutant, result in zip(left, pool.map(lambda it: look_for(it, searcher, usable), left), strict=True):
                results[str(mutant.number)] = result
                store(file, results)
                print(f"[{len(results)}/{len(mutants)}] {result['found'] or 'SURVIVED'}: {mutant.name}", flush=True)
        except BaseException:
            searcher.interrupted.set()
            pool.shutdown(cancel_futures=True)
            raise
    return {mutant: results[str(mutant.number)] for mutant in mutants}


def summary(drawn: Json, searched: dict[Mutant, Json], tested: dict[Mutant, Json]) -> str:
    finders = Counter(result["found"] for result in searched.values() if result["found"])
    by_tests = sum(1 for result in tested.values() if result["found"])
    replaced = max(mutant.number for mutant in searched) - len(searched)
    return (
        f"The searches found {finders.total()} of {len(searched)} mutants, and with the tests {finders.total() + by_tests}, "
        f"with seed {drawn['options']['seed']} at commit {drawn['commit']}. They were drawn from {drawn['listed']}; "
        f"{replaced} did not compile and were replaced.\n\n"
    ) + "".join(f"- {count} by {finder}\n" for finder, count in [*finders.most_common(), ("a test", by_tests)])


def survivor(mutant: Mutant, ran_in: list[str]) -> str:
    ran = f"The function ran in: {', '.join(ran_in)}." if ran_in else "No search or test ran the function."
    return f"\n## {mutant.number}: `{mutant.name}`\n\n{ran} Harmless, or a miss?\n\n```diff\n{mutant.diff}```\n"


def main() -> None:
    args = arguments()
    if args.count < 1 or args.seeds < 1 or args.jobs < 1 or args.seed < 0:
        sys.exit("--count, --seeds and --jobs must be at least 1, and --seed at least 0")
    out = args.out.resolve() / str(args.seed)
    (out / "logs").mkdir(parents=True, exist_ok=True)
    drawn = prepare(out, {name: value for name, value in vars(args).items() if name not in ("out", "jobs")})
    # JSON has made lists of the spans.
    mutants = [Mutant(**it | {"function": tuple(it["function"]), "span": tuple(it["span"])}) for it in drawn["mutants"]]
    searcher = Searcher(out / "assay", out / "logs")
    all_searches = searches(args.seed, args.seeds, args.walks, args.run_flags)
    searched = measure(out / "results.json", mutants, searcher, args.jobs, partial(passing_searches, all_searches))
    left = [mutant for mutant in mutants if not searched[mutant]["found"]]
    tested = measure(out / "tested.json", left, searcher, args.jobs, partial(passing_tests, tests(drawn["tests"])))
    survivors = "".join(
        survivor(mutant, (searched[mutant]["ran_in"] + result["ran_in"])[:NAMED_MAX])
        for mutant, result in tested.items()
        if not result["found"]
    )
    head = summary(drawn, searched, tested)
    (out / "survivors.md").write_text(f"# Surviving mutants\n\n{head}{survivors}")
    print(f"\n{head}\nJudge the survivors in {out / 'survivors.md'}")


# A search has its own session, so only this program can end it.
for ending in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
    signal.signal(ending, signal.default_int_handler)
try:
    main()
except KeyboardInterrupt:
    sys.exit("interrupted; the same command continues")
