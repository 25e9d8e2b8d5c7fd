//! Decides whether a selection of amounts has a given sum. The problem is NP-complete, so the effort has a limit.

/// Up to this sum, a bit for each sum is the quickest way.
const BITS_QUICK_MAX: u128 = 1 << 16;

/// The limits of one decision.
#[derive(Clone, Copy)]
pub(super) struct Effort {
    /// Number of sums for each half of the amounts. With 2^n, any 2n amounts are decided.
    sums_max: usize,
    /// Number of amounts times number of bits.
    bits_max: u128,
}

impl Effort {
    /// About a millisecond, for each of many reads.
    pub(super) const QUICK: Effort = Effort { sums_max: 1 << 16, bits_max: 1 << 24 };
    /// About 0.1 s and 40 MB. It decides a hundred amounts of up to a million.
    pub(super) const THOROUGH: Effort = Effort { sums_max: 1 << 19, bits_max: 1 << 32 };
}

/// Takes pairs of an amount and how often it may be selected. Returns `None` if the effort does not suffice.
pub(super) fn exists(
    amounts: impl Iterator<Item = (u64, u64)>,
    wanted: u128,
    effort: Effort,
) -> Option<bool> {
    let mut steps = steps(amounts);
    let Some(rest) = steps.iter().sum::<u128>().checked_sub(wanted) else { return Some(false) };
    // If a selection gives a sum, the other amounts give the rest.
    let wanted = wanted.min(rest);
    steps.retain(|step| (1..=wanted).contains(step));
    let unit = steps.iter().copied().reduce(gcd).unwrap_or(1);
    if !wanted.is_multiple_of(unit) {
        return Some(false);
    }
    steps.iter_mut().for_each(|step| *step /= unit);
    let wanted = wanted / unit;
    if wanted <= BITS_QUICK_MAX {
        return Some(by_bits(&steps, wanted));
    }
    let has_few_bits = wanted.saturating_mul(steps.len() as u128) <= effort.bits_max;
    by_halves(&steps, wanted, effort.sums_max).or_else(|| has_few_bits.then(|| by_bits(&steps, wanted)))
}

/// Replaces the repetitions of an amount by 1, 2, 4, ... times that amount, which give the same sums.
fn steps(amounts: impl Iterator<Item = (u64, u64)>) -> Vec<u128> {
    let mut steps = Vec::new();
    for (amount, count) in amounts {
        let mut left = u128::from(count);
        let mut next = 1;
        while left > 0 {
            let times = left.min(next);
            steps.push(u128::from(amount) * times);
            (left, next) = (left - times, next * 2);
        }
    }
    steps
}

fn gcd(one: u128, other: u128) -> u128 {
    if other == 0 { one } else { gcd(other, one % other) }
}

/// Keeps a bit for each sum up to `wanted`. No step may be greater.
fn by_bits(steps: &[u128], wanted: u128) -> bool {
    let wanted = usize::try_from(wanted).expect("the effort limits it");
    let mut words = vec![0_u64; wanted / 64 + 1];
    words[0] = 1;
    for step in steps {
        let by = *step as usize / 64;
        let shift = step % 64;
        for at in (by..words.len()).rev() {
            let from = at - by;
            let carried = if shift > 0 && from > 0 { words[from - 1] >> (64 - shift) } else { 0 };
            words[at] |= words[from] << shift | carried;
        }
    }
    words[wanted / 64] >> (wanted % 64) & 1 == 1
}

/// Meets in the middle (Horowitz and Sahni): lists the sums of each half of the steps, and looks for a pair.
fn by_halves(steps: &[u128], wanted: u128, sums_max: usize) -> Option<bool> {
    let [mut one, mut other] = [vec![0], vec![0]];
    for step in steps {
        let shorter = if one.len() <= other.len() { &mut one } else { &mut other };
        *shorter = with_step(shorter, *step, wanted);
        if shorter.len() > sums_max {
            return None;
        }
    }
    Some(one.iter().any(|sum| other.binary_search(&(wanted - sum)).is_ok()))
}

/// Merges ascending sums with the same sums plus `step`, as far as these stay within `most`.
fn with_step(sums: &[u128], step: u128, most: u128) -> Vec<u128> {
    let mut merged = Vec::with_capacity(sums.len() * 2);
    let mut plain = sums.iter().copied().peekable();
    for raised in sums.iter().map(|sum| sum + step).take_while(|raised| *raised <= most) {
        while let Some(sum) = plain.next_if(|sum| *sum < raised) {
            merged.push(sum);
        }
        plain.next_if_eq(&raised);
        merged.push(raised);
    }
    merged.extend(plain);
    merged
}
