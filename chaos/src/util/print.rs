//! What the tool prints. A reader that has gone (`| head`) has what it wanted: the work goes on, and the exit code is still its verdict.

/// As `println!`, but a line that cannot be written is no panic. Any other cause than a closed pipe is told on standard error.
#[macro_export]
macro_rules! say {
    ($($line:tt)*) => {{
        use std::io::Write as _;
        match writeln!(std::io::stdout(), $($line)*) {
            Err(cause) if cause.kind() != std::io::ErrorKind::BrokenPipe => {
                $crate::say_aside!("a line was not written: {cause}");
            }
            _ => {}
        }
    }};
}

/// As `eprintln!`, but a line that cannot be written is no panic: there is nobody left to tell.
#[macro_export]
macro_rules! say_aside {
    ($($line:tt)*) => {{
        use std::io::Write as _;
        let _nobody_reads = writeln!(std::io::stderr(), $($line)*);
    }};
}
