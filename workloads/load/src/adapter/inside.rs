//! Measures a lower bound of the time from the start of an adapter's work on a request to its answer.
//!
//! The number of unread bytes at each look tells which requests the adapter has read. They may still wait in its read buffer. But
//! it refills that buffer only after it has begun all of them, and that moment shows how many it handles at a time.

use crate::flaw::InsideTimes;
use crate::interval::histogram;
use hdrhistogram::Histogram;
use std::collections::VecDeque;

/// The requests to one node up to some moment.
#[derive(Clone, Copy, Debug, Default)]
struct Sent {
    count: u64,
    bytes: u64,
    /// The `msg_id` of the last one.
    id: u64,
}

#[derive(Debug, Default)]
struct Adapter {
    sent: Sent,
    /// The requests at the last look.
    looked: u64,
    answers: u64,
    /// The number of requests in progress when it last read after a wait.
    concurrency: u64,
    /// The requests at earlier looks, as long as some are in the pipe, and then as long as some may be in the buffer.
    unread: VecDeque<Sent>,
    buffered: VecDeque<Sent>,
    /// The `msg_id` up to which the requests had begun, and the time of that look in ns.
    begun: VecDeque<(u64, u64)>,
}

#[derive(Debug, Default)]
pub(super) struct Inside {
    adapters: Vec<Adapter>,
    /// By kind of operation.
    times: Vec<Histogram<u64>>,
    warmup_ns: u64,
}

impl Inside {
    pub(super) fn new(nodes: usize, warmup_ns: u64) -> Inside {
        Inside { adapters: (0..nodes).map(|_| Adapter::default()).collect(), times: Vec::new(), warmup_ns }
    }

    pub(super) fn on_sent(&mut self, node: usize, id: u64, bytes: usize) {
        let sent = &mut self.adapters[node].sent;
        *sent = Sent { count: sent.count + 1, bytes: sent.bytes + bytes as u64, id };
    }

    /// Counts every answer, also a late one.
    pub(super) fn on_answer(&mut self, node: usize) {
        self.adapters[node].answers += 1;
    }

    /// No operation that began before `oldest_ns` is still in flight.
    pub(super) fn look(&mut self, node: usize, unread_bytes: usize, now: u64, oldest_ns: u64) {
        let Adapter { sent, looked, answers, concurrency, unread, buffered, begun } =
            &mut self.adapters[node];
        let has_waited = !unread.is_empty();
        if std::mem::replace(looked, sent.count) < sent.count {
            unread.push_back(*sent);
        }
        let read = unread.partition_point(|earlier| earlier.bytes + unread_bytes as u64 <= sent.bytes);
        let mut last_begun = None;
        if read > 0 {
            last_begun = buffered.drain(..).next_back();
            if has_waited && let Some(last) = last_begun {
                *concurrency = last.count.saturating_sub(*answers);
            }
            buffered.extend(unread.drain(..read));
        }
        let in_progress = buffered.partition_point(|earlier| earlier.count <= *answers + *concurrency);
        begun.extend(buffered.drain(..in_progress).next_back().or(last_begun).map(|last| (last.id, now)));
        begun.drain(..begun.partition_point(|(_, at)| *at < oldest_ns));
    }

    /// `id` is that of the operation's last request.
    pub(super) fn on_end(&mut self, node: usize, id: u64, op: u8, now: u64) {
        if now >= self.warmup_ns {
            let begun = &self.adapters[node].begun;
            // A quick answer comes before the next look.
            let is_seen = begun.back().is_some_and(|(last, _)| *last >= id);
            let begun_ns = if is_seen { begun[begun.partition_point(|(last, _)| *last < id)].1 } else { now };
            let op = usize::from(op);
            if op >= self.times.len() {
                self.times.resize_with(op + 1, histogram);
            }
            self.times[op].saturating_record(now.saturating_sub(begun_ns));
        }
    }

    pub(super) fn times(&self, names: &[&str]) -> InsideTimes {
        let of_kind = |(name, times): (&&str, &Histogram<u64>)| {
            let buckets =
                times.iter_recorded().map(|bucket| (bucket.value_iterated_to(), bucket.count_at_value()));
            ((*name).to_owned(), buckets.collect())
        };
        InsideTimes(names.iter().zip(&self.times).map(of_kind).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: u64 = 1_000_000;

    /// An adapter gets a request every 5 ms for 10 s, and reads up to `buffer` of them at once. Each takes `takes_ms` in one of its
    /// threads. Returns the median and the maximum of the measured times.
    fn measure(buffer: u64, threads: usize, takes_ms: u64) -> [f64; 2] {
        let mut inside = Inside::new(1, 0);
        let (mut sent, mut read, mut begun) = (0, 0, 0);
        let mut busy = VecDeque::new();
        for ms in 0..10_000 {
            if ms % 5 == 0 {
                sent += 1;
                inside.on_sent(0, sent, 50);
            }
            while let Some((id, _)) = busy.front().copied().filter(|(_, until)| *until <= ms) {
                busy.pop_front();
                inside.on_answer(0);
                inside.on_end(0, id, 0, ms * MS);
            }
            while busy.len() < threads && begun < read {
                begun += 1;
                busy.push_back((begun, ms + takes_ms));
            }
            if begun == read {
                read = sent.min(read + buffer);
            }
            inside.look(0, 50 * (sent - read) as usize, ms * MS, 0);
        }
        let times = &inside.times(&["put"]).0["put"];
        [times.at_ms(begun / 2), times.at_ms(begun)]
    }

    #[test]
    fn waits_in_the_pipe_and_in_the_read_buffer_are_left_out() {
        for (buffer, threads, takes_ms) in [(1, 20, 500), (80, 20, 500), (80, 1, 20), (1, 1, 20)] {
            let [median, max] = measure(buffer, threads, takes_ms);
            let takes = takes_ms as f64;
            assert!(
                median > 0.8 * takes && max < 1.01 * takes + 1.0,
                "{buffer}, {threads}: {median} and {max}"
            );
        }
    }
}
