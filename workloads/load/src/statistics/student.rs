//! Student's distribution. Few runs leave few degrees of freedom, for which the usual approximations are far too narrow.

use std::f64::consts::{FRAC_PI_2, PI};

/// The probability that a variable of the distribution exceeds `tan(angle) * sqrt(degrees)`. Abramowitz and Stegun, 26.7.3 and 26.7.4.
fn tail_of_angle(angle: f64, degrees: usize) -> f64 {
    let (sin, cos) = angle.sin_cos();
    let is_odd = degrees % 2 == 1;
    let mut term = if is_odd { cos } else { 1.0 };
    let mut sum = 0.0;
    for power in (degrees % 2..degrees.saturating_sub(1)).step_by(2) {
        sum += term;
        term *= cos * cos * (power + 1) as f64 / (power + 2) as f64;
    }
    let within = if is_odd { 2.0 / PI * (angle + sin * sum) } else { sin * sum };
    ((1.0 - within) / 2.0).max(0.0)
}

/// The value that a variable of the distribution exceeds with the probability `p` <= 0.5.
pub(super) fn quantile(p: f64, degrees: usize) -> f64 {
    let [mut low, mut high] = [0.0, FRAC_PI_2];
    for _ in 0..40 {
        let middle = f64::midpoint(low, high);
        if tail_of_angle(middle, degrees) > p { low = middle } else { high = middle }
    }
    high.tan() * (degrees as f64).sqrt()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantiles_match_published_tables() {
        for (p, degrees, t) in [
            (0.025, 1, 12.706),
            (0.005, 2, 9.925),
            (0.025, 5, 2.571),
            (0.001, 10, 4.144),
            (0.025, 1000, 1.962),
        ] {
            assert!((quantile(p, degrees) - t).abs() < 0.001, "{degrees}: {}", quantile(p, degrees));
        }
    }
}
