//! Macros for `released/rust_paths.rs` and `released/rust_shapes.rs`. Each compiles only while the
//! names that it is given are public.

/// Items of a module, or variants of an enum.
macro_rules! paths {
    ($($parent:ident)::+ => $($name:ident)+) => {
        #[allow(unused_imports, reason = "the import is the check")]
        use $($parent)::+::{$($name as _),+};
    };
}

/// Fields of a struct or of an enum variant.
macro_rules! fields {
    ($parent:path => $($name:tt)+) => {
        const _: () = {
            let _ = |value| matches!(value, $parent { $($name: _,)+ .. });
        };
    };
}

/// Associated functions and constants of a type, whose generic parameters come first in square
/// brackets.
macro_rules! methods {
    ([$($generics:tt)*] $parent:ty => $($name:ident)*) => {
        const _: () = {
            fn _exist<$($generics)*>() {
                $(let _ = <$parent>::$name;)*
            }
        };
    };
    ($parent:ty => $($name:ident)+) => {
        methods! { [] $parent => $($name)+ }
    };
}

/// Every field of a struct. A further field, even a private one, does not compile.
macro_rules! all_fields {
    ($parent:path => $($name:tt)*) => {
        const _: () = {
            let _ = |$parent { $($name: _),* }| ();
        };
    };
}

/// Every variant of an enum, each with all its fields. A further one of either does not compile.
macro_rules! all_variants {
    ($($parent:ident)::+ => $($variant:ident $(($($name:tt)*))?)+) => {
        const _: () = {
            use $($parent)::+ as Released;
            let _ = |value| match value {
                $(Released::$variant { $($($name: _),*)? } => {})+
            };
        };
    };
}

pub(crate) use {all_fields, all_variants, fields, methods, paths};

/// Stands for an argument of any type in code that never runs.
pub(crate) fn any<T>() -> T {
    unreachable!("only compiled")
}
