//! Runs on machines that give a user no namespaces, or no root.

use crate::support::folder::{Finished, Folder, finish};
use crate::support::program::without_python;
use nix::libc;
use std::os::unix::process::CommandExt;

const RUN: &str = "run --system-file store.toml --seed 1 --rate 40";
const PROMISE: &str = r#"faults = ["partition", "disk-power-loss", "disk-power-loss-all"]"#;

/// The example of `assay init` on its own port. All nodes ask the first one, so it is sound with several. `faults` replaces
/// the line of that key.
fn example(port: u16, faults: &str) -> Folder {
    let folder = Folder::new();
    folder.run("init").exits(0);
    let file = folder.read("store.toml").replace("port = 7000", &format!("port = {port}"));
    let promise = file.lines().find(|line| line.starts_with("faults = ")).unwrap();
    folder.write("store.toml", &file.replace(promise, faults));
    let adapter = folder.read("adapter.py").replace(r#"environ["IP"]"#, r#"environ["IPS"].split()[0]"#);
    folder.write("adapter.py", &adapter);
    folder
}

/// Runs `assay` under a seccomp filter that refuses `unshare`, as that of a default docker container does.
#[expect(unsafe_code, reason = "only the child itself can install the filter, between fork and exec")]
fn without_namespaces(folder: &Folder, line: &str) -> Finished {
    let rule = |code: u32, k, jf| libc::sock_filter { code: code as u16, jt: 0, jf, k };
    let mut rules = [
        rule(libc::BPF_LD | libc::BPF_W | libc::BPF_ABS, 0, 0),
        rule(libc::BPF_JMP | libc::BPF_JEQ, libc::SYS_unshare as u32, 1),
        rule(libc::BPF_RET, libc::SECCOMP_RET_ERRNO | libc::EPERM as u32, 0),
        rule(libc::BPF_RET, libc::SECCOMP_RET_ALLOW, 0),
    ];
    let mut command = folder.command(line);
    // SAFETY: it makes two system calls, and the rules outlive them.
    unsafe {
        command.pre_exec(move || {
            nix::sys::prctl::set_no_new_privs()?;
            let program = libc::sock_fprog { len: rules.len() as u16, filter: rules.as_mut_ptr() };
            let mode = libc::c_ulong::from(libc::SECCOMP_MODE_FILTER);
            nix::errno::Errno::result(libc::prctl(libc::PR_SET_SECCOMP, mode, &raw const program))?;
            Ok(())
        });
    }
    finish(&mut command)
}

/// Runs `assay` as root of a user namespace, which has no more right to loop devices than an ordinary user.
fn without_root(folder: &Folder, line: &str) -> Finished {
    let assay = folder.command(line);
    let mut command = std::process::Command::new("unshare");
    command.arg("-Ur").arg(assay.get_program()).args(assay.get_args()).current_dir(folder.join(""));
    finish(command.envs(assay.get_envs().filter_map(|(name, value)| Some((name, value?)))))
}

fn first_line(run: &Finished) -> &str {
    run.stdout.trim_start().lines().next().unwrap_or_default()
}

fn without_virtual_time() -> bool {
    let is_missing = !cluster::netns::allows_virtual_time();
    if is_missing {
        crate::skip("this test needs x86-64 and namespaces");
    }
    is_missing || without_python()
}

#[test]
fn promise_that_needs_namespaces_is_unknown_until_the_user_accepts_less() {
    if without_python() {
        return;
    }
    let folder = example(27521, &PROMISE.replace('[', r#"["pause", "#));
    let command = format!("{RUN} --nodes 3 --time-limit 2s --fault-time 200ms");
    let run = without_namespaces(&folder, &format!("{command} --out out")).exits(3);
    let (cause, flag) = first_line(&run).split_once("; to accept less, run with ").expect(&run.text);
    assert!(cause.contains("partition left out: a partition needs network namespaces, but"), "{cause}");
    assert_eq!(flag, "--faults pause");
    assert!(folder.read("out/junit.xml").contains("fault-unavailable"));
    assert!(!run.text.contains("--cluster netns") && !run.text.contains("--virtual-time"), "{}", run.text);
    folder.run("check out").exits(3);
    without_namespaces(&folder, &format!("{command} --faults none")).exits(0);
}

#[test]
fn init_writes_the_same_promise_on_every_machine() {
    let folder = Folder::new();
    folder.run("init").exits(0);
    without_namespaces(&folder, "init").exits(0).prints("unchanged: store.toml");
}

#[test]
fn refusals_advise_namespaces_only_where_they_work() {
    let folder = Folder::new();
    for (faults, remedy) in
        [("packet", "use --cluster netns"), ("kill,disk-full", "use --cluster netns, as root")]
    {
        let line = format!("run --cluster local --faults {faults}");
        let refused = without_namespaces(&folder, &line).exits(3).says("namespaces, but");
        assert!(!refused.text.contains("--cluster"), "{}", refused.text);
        if cluster::netns::available().is_ok() {
            folder.run(&line).refuses(remedy);
        }
    }
}

#[test]
fn promised_power_losses_take_virtual_time_without_root() {
    if without_virtual_time() {
        return;
    }
    let folder = example(27522, PROMISE);
    without_root(&folder, &format!("{RUN} --env SYNC=no --time-limit 3s"))
        .exits(1)
        .prints("on virtual time")
        .prints("--virtual-time");
    without_root(&folder, &format!("{RUN} --faults disk-power-loss")).exits(3).says("or add --virtual-time");
}

#[test]
fn store_that_fails_on_virtual_time_leaves_its_promise_untested() {
    if without_virtual_time() {
        return;
    }
    let folder = example(27523, PROMISE);
    // Only a supervised run has this folder.
    folder.write("store.toml", &format!("prepare = 'test ! -d /run/tmp'\n{}", folder.read("store.toml")));
    let run = without_root(&folder, &format!("{RUN} --time-limit 2s"))
        .exits(3)
        .prints("does not run on virtual time");
    assert!(first_line(&run).contains("disk-power-loss-all left out"), "{}", run.text);
}
