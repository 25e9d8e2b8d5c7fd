//! Runs the checks in `tests/programs` below the supervisor, and again with each planted bug, which a check must find.
//!
//! The supervisor needs a process with one thread, so this file has its own `main`. `ASSAY_SEED` names the first generated
//! program, and `ASSAY_PROGRAMS` their number.

#[path = "../../../tests/python.rs"]
mod python;
#[path = "../../../tests/skip.rs"]
mod skip;

use std::env;
use std::fs::File;
use std::process::{Command, ExitCode, Output};
use supervisor::{DiskModel, Host, Job};

/// Each bug, with the check that must find it.
const PLANTED: [(&str, &str); 5] = [
    ("range-syncs-file", "power_loss.py ext4"),
    ("every-sync-commits", "power_loss.py ext4"),
    ("mprotect-unseen", "power_loss.py ext4"),
    ("latest-timer-first", "compare.py timers"),
    ("reset-as-end", "compare.py sockets"),
];
const CHECKS: [&str; 4] = ["compare.py", "power_loss.py ext4", "power_loss.py posix", "hosts.py"];

fn main() -> ExitCode {
    let words: Vec<String> = env::args().skip(1).collect();
    match words.first().map(String::as_str) {
        Some("--supervise") => return supervise(&words[1..]),
        Some("--list") => return ExitCode::SUCCESS,
        Some(filter) if !filter.starts_with('-') && !"supervised".contains(filter) => {
            return ExitCode::SUCCESS;
        }
        Some(_) | None => {}
    }
    let can_run = Command::new("unshare").args(["-Urnpf", "--mount-proc", "python3", "-c", ""]).status();
    if !cfg!(target_arch = "x86_64") || !can_run.is_ok_and(|status| status.success()) {
        skip::skip("the tests of the supervisor need Python, x86-64 and user namespaces");
        return ExitCode::SUCCESS;
    }
    let can_mount = File::options().write(true).open("/dev/loop-control").is_ok()
        && Command::new("unshare")
            .args(["--mount", "mkfs.ext4", "-V"])
            .output()
            .is_ok_and(|output| output.status.success());
    if !can_mount {
        skip::skip("the comparison with a real disk needs root, loop devices and mkfs.ext4");
    }
    for name in CHECKS.into_iter().chain(can_mount.then_some("real_disk.py")) {
        let Output { status, stdout, stderr } = check(name, "");
        print!("{name}: {}", String::from_utf8_lossy(&stdout));
        assert!(status.success(), "{name} failed: {}", String::from_utf8_lossy(&stderr));
    }
    for (bug, name) in PLANTED.into_iter().filter(|_| cfg!(debug_assertions)) {
        let output = check(name, bug);
        assert!(
            String::from_utf8_lossy(&output.stdout).contains("WRONG"),
            "{name} misses the planted bug {bug}: {output:?}"
        );
        println!("{name} finds the planted bug {bug}");
    }
    ExitCode::SUCCESS
}

fn check(name: &str, bug: &str) -> Output {
    Command::new("python3")
        .arg("-B")
        .args(name.split(' '))
        .current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/programs"))
        .env("PATH", python::path())
        .env("SUPERVISOR", env::current_exe().expect("this program has a path"))
        .env("ASSAY_SUPERVISOR_PLANT", bug)
        .output()
        .expect("Python runs")
}

/// Takes the model of the disks, and a command.
fn supervise(words: &[String]) -> ExitCode {
    let disk_model = if words[0] == "posix" { DiskModel::Posix } else { DiskModel::Ext4 };
    // The real time, which the kernel also stamps on files.
    let epoch = std::time::UNIX_EPOCH.elapsed().unwrap();
    let job = Job {
        seed: 1,
        epoch,
        host: Host::new(10, 0, 0, 1),
        trace: "/dev/null".into(),
        stop_at: None,
        disk_model,
    };
    let mut command = Command::new(&words[1]);
    command.args(&words[2..]);
    let outcome = supervisor::supervise(&job, command).expect("the supervisor does not give up");
    ExitCode::from(outcome.status.expect("the command has ended") as u8)
}
