//! A connection in memory on which two members take turns: for handshakes and questions.

use std::collections::VecDeque;
use std::io::{self, Read, Write};

/// The end of the called member.
#[derive(Default)]
pub(super) struct CalledEnd {
    incoming: VecDeque<u8>,
    outgoing: VecDeque<u8>,
}

/// The end of the caller. Whenever it would wait, `answer` takes the next step of the called member.
pub(super) struct Line<A> {
    other: CalledEnd,
    answer: A,
}

impl<A: FnMut(&mut CalledEnd)> Line<A> {
    pub(super) fn new(answer: A) -> Line<A> {
        Line { other: CalledEnd::default(), answer }
    }
}

impl<A: FnMut(&mut CalledEnd)> Read for Line<A> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.other.outgoing.is_empty() {
            (self.answer)(&mut self.other);
        }
        self.other.outgoing.read(buffer)
    }
}

impl<A> Write for Line<A> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.other.incoming.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Read for CalledEnd {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.incoming.read(buffer)
    }
}

impl Write for CalledEnd {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.outgoing.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
