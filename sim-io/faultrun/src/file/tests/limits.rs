//! Small files that would expand to large ones.

use test_support::quick_or_full;

use super::*;

const TOO_LARGE: &str = "the cluster expands to more than 32 MiB";

fn lines(count: usize, line: impl Fn(usize) -> String) -> String {
    (1..=count).map(|number| line(number) + "\n").collect()
}

#[track_caller]
fn expect_error(files: &[(&str, &str)], file: &str, cause: &str) {
    let error = Folder::new(files).read(&["cluster.yaml"]).map(drop).unwrap_err();
    let (place, rest) = error.split_once(": ").unwrap();
    assert!(place.starts_with(&format!("{file}:")) && rest.contains(cause), "{error:.500}");
}

#[test]
fn variables_are_limited() {
    let doubling = |times| format!("A=xxxxxxxx\n{}", "A=$A$A\n".repeat(times));
    expect_error(
        &[("cluster.yaml", ""), (".env", &doubling(40))],
        ".env",
        "`$A` makes a value longer than 256 KiB",
    );

    // Each value is searched for secrets, which is slow. Each nested default counts as a further copy, and is not searched.
    let depth = quick_or_full(30, 0);
    let copy = format!("{}$A{}", "${UNSET:-".repeat(depth), "}".repeat(depth));
    let copies = doubling(15) + &lines(200, |number| format!("B{number}={copy}"));
    expect_error(&[("cluster.yaml", ""), (".env", &copies)], ".env", TOO_LARGE);

    let inherited = format!("services: {{a: {{command: sh, environment: [{}]}}}}", "A,".repeat(200));
    expect_error(&[("cluster.yaml", &inherited), (".env", &doubling(15))], "cluster.yaml", TOO_LARGE);
}

#[test]
fn aliases_count_where_they_are_used() {
    let tower = |levels| {
        format!(
            "x-0: &a0 [a, a]\n{}",
            lines(levels, |level| format!("x-{level}: &a{level} [*a{0}, *a{0}]", level - 1))
        )
    };
    assert!(cluster(&format!("{}services: {{a: {{command: sh}}}}\n{CLIENT}", tower(199))).is_ok());
    expect_mistake(&format!("{}services: {{a: {{command: *a199}}}}", tower(199)), 200, TOO_LARGE, "aliases");
    expect_mistake(&tower(300), 257, "nested too deeply", "256 levels");
    expect_mistake(
        &format!("services:\n  a: {{command: {}}}", "[".repeat(100)),
        2,
        "nested too deeply",
        "32 levels",
    );
    let copies =
        format!("x-a: &a {}\nservices: {{a: {{command: [{}]}}}}", "x".repeat(40_000), "*a,".repeat(1_000));
    expect_mistake(&copies, 2, TOO_LARGE, "aliases");
}

#[test]
fn merges_are_limited() {
    let keys = lines(200, |number| format!("  {number:01000}: a"));
    expect_mistake(&format!("x-a: &a\n{keys}x-b: {{<<: [{}]}}", "*a,".repeat(200)), 202, TOO_LARGE, "`<<`");
    let doubling = lines(30, |number| format!("  s{number}: {{extends: s{}}}", number - 1));
    let extended = format!("services:\n  s0: {{command: {}}}\n{doubling}", "x".repeat(100_000));
    expect_error(&[("cluster.yaml", &extended)], "cluster.yaml", TOO_LARGE);
}

#[test]
fn includes_are_limited() {
    let twice = |level| format!("include: [{level}.yaml, {level}.yaml]\n#{}", "x".repeat(2_000));
    let folder = Folder::new(&[("cluster.yaml", &twice(1)), ("30.yaml", "")]);
    (1..30).for_each(|level| folder.write(&format!("{level}.yaml"), twice(level + 1).as_bytes()));
    assert!(folder.read(&["cluster.yaml"]).unwrap_err().contains(TOO_LARGE));
}

#[test]
fn long_names_are_not_compared() {
    let name = "x".repeat(100_000);
    expect_mistake(
        &format!("services:\n  a: {{extends: {name}y}}\n  ? {name}\n  : {{}}"),
        2,
        "unknown service",
        "one of",
    );
}
