//! Reads the numbers in the totals of a test runner.

pub(super) fn words(line: &str) -> Vec<&str> {
    line.split(|letter: char| !letter.is_alphanumeric()).filter(|word| !word.is_empty()).collect()
}

/// The sum of the numbers that precede any of the `labels`, as in `3 passed`.
pub(super) fn before(line: &str, labels: &[&str]) -> Option<u64> {
    let words = words(line);
    let labelled = words.windows(2).filter(|pair| labels.contains(&pair[1]));
    labelled.filter_map(|pair| pair[0].parse().ok()).reduce(u64::saturating_add)
}

/// The number that follows `label`, as in `Skipped: 3`.
pub(super) fn after(line: &str, label: &str) -> Option<u64> {
    words(line).windows(2).filter(|pair| pair[0] == label).find_map(|pair| pair[1].parse().ok())
}
