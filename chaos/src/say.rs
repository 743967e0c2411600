//! What the tool prints. A reader that has gone (`| head`) has what it wanted: the work goes on, and the exit code is still its verdict.

/// As `println!`, which would panic.
#[macro_export]
macro_rules! say {
    ($($line:tt)*) => {{
        use std::io::Write as _;
        let _nobody_reads = writeln!(std::io::stdout(), $($line)*);
    }};
}

/// As `eprintln!`, which would panic.
#[macro_export]
macro_rules! say_aside {
    ($($line:tt)*) => {{
        use std::io::Write as _;
        let _nobody_reads = writeln!(std::io::stderr(), $($line)*);
    }};
}
