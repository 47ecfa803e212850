//! Reads the failures of JUnit 4, JUnit 5 and Maven Surefire.

use super::failure::Failure;
use super::position::{Position, numbered, starts_with_any, until};

/// Packages of the platform and of libraries for tests.
const LIBRARIES: [&str; 10] = [
    "java.",
    "javax.",
    "jdk.",
    "sun.",
    "junit.",
    "org.junit.",
    "org.hamcrest.",
    "org.assertj.",
    "org.mockito.",
    "org.testng.",
];

/// `1) gets(com.example.PoolTest)`
pub(super) fn junit4<'a>(at: Position<'a, '_>) -> Option<Failure<'a>> {
    let test = numbered(at.line()).filter(|_| !at.line().starts_with(' '))?;
    let (method, class) = test.strip_suffix(')')?.rsplit_once('(')?;
    let trace =
        until(at.below(), |line| numbered(line).is_some() && line.ends_with(')') || line == "FAILURES!!!");
    trace.iter().find(|line| line.starts_with("\tat "))?;
    Some(with_trace(Failure::new(format!("{class}.{method}")).label(method), trace))
}

/// `MethodSource [className = 'com.example.PoolTest', methodName = 'gets', ..]`, or the same for a class.
pub(super) fn junit5<'a>(at: Position<'a, '_>) -> Option<Failure<'a>> {
    let line = at.line().trim_start();
    let rest = line.strip_prefix("MethodSource").or(line.strip_prefix("ClassSource"))?;
    let (class, rest) = rest.strip_prefix(" [className = '")?.split_once('\'')?;
    let name = match rest.strip_prefix(", methodName = '") {
        Some(rest) => format!("{class}.{}", rest.split('\'').next()?),
        None => class.to_owned(),
    };

    let trace = until(at.below(), |line| starts_with_any(line, &["  JUnit ", "Test run finished"]));
    Some(with_trace(Failure::new(name), trace))
}

/// `[ERROR] com.example.PoolTest.gets -- Time elapsed: 0.1 s <<< FAILURE!`
pub(super) fn surefire<'a>(at: Position<'a, '_>) -> Option<Failure<'a>> {
    let result = at.line().strip_suffix("<<< FAILURE!").or(at.line().strip_suffix("<<< ERROR!"))?;
    let (test, _) = result.trim_start_matches("[ERROR] ").split_once(" Time elapsed: ")?;
    let test = test.trim_end_matches([' ', '-']);
    if test.starts_with("Tests run: ") {
        return None;
    }

    let trace = until(at.below(), |line| starts_with_any(line, &["[ERROR]", "[INFO]", "[WARNING]"]));
    Some(with_trace(Failure::new(surefire_name(test)).label(test), trace))
}

/// A test in the list of flakes, above its runs.
pub(super) fn surefire_retry(at: Position<'_, '_>) -> Option<String> {
    at.line().strip_prefix("[WARNING] ").filter(|_| at.next().contains("  Run 1: ")).map(surefire_name)
}

/// Surefire 2 writes `gets(com.example.PoolTest)`, and puts the class before that in the list of flakes.
fn surefire_name(test: &str) -> String {
    match test.strip_suffix(')').and_then(|rest| rest.rsplit_once('(')) {
        Some((method, class)) if method.starts_with(&format!("{class}.")) => method.to_owned(),
        Some((method, class)) if !method.contains('.') && !class.is_empty() => format!("{class}.{method}"),
        _ => test.to_owned(),
    }
}

/// The place is in the class of the test if the trace has one there, because other classes may be libraries.
fn with_trace<'a>(failure: Failure<'a>, trace: &'a [&'a str]) -> Failure<'a> {
    let message = until(trace, |line| function(line).is_some());
    let message = message.iter().map(|line| line.trim_start().trim_start_matches("=> "));

    let class = failure.name.rsplit_once('.').map_or(&*failure.name, |(class, _)| class);
    let frames = |is_wanted: &dyn Fn(&str) -> bool| {
        Vec::from_iter(trace.iter().copied().filter(|line| function(line).is_some_and(is_wanted)))
    };
    let mut own = frames(&|function| function.starts_with(class));
    if own.is_empty() {
        own = frames(&|function| !starts_with_any(function, &LIBRARIES));
    }
    failure.message(message).stack(own.into_iter())
}

/// The function in `at com.example.Pool.get(Pool.java:7)`. JUnit 5 omits `at`.
fn function(line: &str) -> Option<&str> {
    let frame = line.strip_prefix([' ', '\t'])?.trim_start().trim_start_matches("at ");
    let (function, _) = frame.strip_suffix(')')?.split_once('(')?;
    (function.contains('.') && !function.contains(' ')).then_some(function)
}
