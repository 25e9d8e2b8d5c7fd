//! The seccomp filter, a program of classic BPF. The kernel does not run it for a number that always passes.

use super::calls::{CONDITIONS, Only};
use super::passed::PASSED;
use crate::untrapped::MARK;
use nix::libc::{self, sock_filter};
use std::mem::offset_of;

const TRAP: sock_filter = instruction(libc::BPF_RET, libc::SECCOMP_RET_TRACE, 0);
const PASS: sock_filter = instruction(libc::BPF_RET, libc::SECCOMP_RET_ALLOW, 0);

const fn instruction(code: u32, k: u32, skipped_if_false: u8) -> sock_filter {
    sock_filter { code: code as u16, jt: 0, jf: skipped_if_false, k }
}

fn load(offset: usize) -> sock_filter {
    instruction(libc::BPF_LD | libc::BPF_W | libc::BPF_ABS, offset as u32, 0)
}

/// Loads the lower half of an argument, or with `half` 1 the upper one.
fn argument(index: usize, half: usize) -> sock_filter {
    load(offset_of!(libc::seccomp_data, args) + 8 * index + 4 * half)
}

/// Skips instructions unless the test holds.
fn only_if(test: u32, value: u32, skipped: usize) -> sock_filter {
    instruction(libc::BPF_JMP | test, value, skipped as u8)
}

fn body(condition: Only) -> Vec<sock_filter> {
    match condition {
        Only::AnyBit(index, bits) => {
            vec![argument(index, 0), only_if(libc::BPF_JSET, bits as u32, 1), TRAP, PASS]
        }
        Only::AnyOf(index, values) => {
            let tests = values.iter().flat_map(|value| [only_if(libc::BPF_JEQ, *value as u32, 1), TRAP]);
            [argument(index, 0)].into_iter().chain(tests).chain([PASS]).collect()
        }
        Only::Unmarked => {
            let low = only_if(libc::BPF_JEQ, MARK as u32, 3);
            let high = only_if(libc::BPF_JEQ, (MARK >> u32::BITS) as u32, 1);
            vec![argument(5, 0), low, argument(5, 1), high, PASS, TRAP]
        }
    }
}

pub(crate) fn filter() -> Vec<sock_filter> {
    let conditional = CONDITIONS.iter().map(|(numbers, condition)| (numbers, body(*condition)));
    let mut program = vec![load(offset_of!(libc::seccomp_data, nr))];
    for (numbers, body) in conditional.chain(PASSED.iter().map(|numbers| (numbers, vec![PASS]))) {
        for number in *numbers {
            program.push(only_if(libc::BPF_JEQ, *number as u32, body.len()));
            program.extend(&body);
        }
    }
    program.push(TRAP);
    program
}
