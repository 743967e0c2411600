//! Printing macros that tolerate a closed pipe.
//!
//! When the reader exits early (`| head`), the tool keeps working and its exit code is still the
//! verdict.

/// Like `println!`, but never panics. A write error other than a closed pipe is reported on
/// standard error.
#[macro_export]
macro_rules! say {
    ($($line:tt)*) => {{
        use std::io::Write as _;
        match writeln!(std::io::stdout(), $($line)*) {
            Err(cause) if cause.kind() != std::io::ErrorKind::BrokenPipe => {
                $crate::say_aside!("failed to write to standard output: {cause}");
            }
            _ => {}
        }
    }};
}

/// Like `eprintln!`, but ignores write errors, which could not be reported anywhere.
#[macro_export]
macro_rules! say_aside {
    ($($line:tt)*) => {{
        use std::io::Write as _;
        let _unreported = writeln!(std::io::stderr(), $($line)*);
    }};
}
