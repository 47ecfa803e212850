//! Plots the share of failing continuations over time, as SVG within the page.
//!
//! Invariant: the plot has only numbers and fixed words, so nothing in it needs escaping.

use sim_runner::certainty::{Certainty, Onset, Point};

use super::devices::millis;

/// The area of the curve, within a picture of 450 by 130.
const LEFT: u64 = 50;
const WIDTH: u64 = 385;
const TOP: u64 = 20;
const HEIGHT: u64 = 88;

/// Whether the plot shows a step of the shares. Two points, or a flat line, say no more than the sentence does.
pub(super) fn has_content(certainty: &Certainty) -> bool {
    let has_rise = matches!(certainty.onset, Onset::Within(_)) || certainty.earlier_rise.is_some();
    has_rise && certainty.points.len() > 2
}

/// `None` if the search has no points.
pub(super) fn svg(certainty: &Certainty) -> Option<String> {
    if certainty.points.is_empty() {
        return None;
    }
    let end_ns = certainty.failure.time_ns.max(1);
    let x = |time_ns: u64| {
        LEFT + (u128::from(time_ns.min(end_ns)) * u128::from(WIDTH) / u128::from(end_ns)) as u64
    };
    let y = |percent: u32| TOP + HEIGHT - HEIGHT * u64::from(percent) / 100;
    let right = LEFT + WIDTH;
    let bottom = TOP + HEIGHT;

    let mut parts = Vec::new();
    for percent in [0, 50, 100] {
        let y = y(percent);
        parts.push(format!(r#"<path class="grid" d="M{LEFT} {y}H{right}"/>"#));
        parts.push(label(LEFT - 8, y + 4, "end", &format!("{percent} %")));
    }
    parts.push(label(LEFT, bottom + 17, "start", "0 ms"));
    parts.push(label(
        right,
        bottom + 17,
        "end",
        &format!("symptom at {}", millis(certainty.failure.time_ns)),
    ));

    if let Onset::Within(rise) = certainty.onset {
        let x = x(rise.after.time_ns);
        let anchor = if x < LEFT + WIDTH / 2 { "start" } else { "end" };
        parts.push(format!(r#"<path class="onset" d="M{x} {}V{bottom}"/>"#, TOP - 5));
        parts.push(label(x, TOP - 8, anchor, &format!("certain at {}", millis(rise.after.time_ns))));
    }

    let corner = |point: &Point| format!("{},{}", x(point.time_ns), y(point.percent()));
    let corners = Vec::from_iter(certainty.points.iter().map(corner)).join(" ");
    parts.push(format!(r#"<polyline points="{corners}"/>"#));
    for point in &certainty.points {
        parts.push(format!(
            r#"<circle cx="{}" cy="{}" r="3"><title>{}: {} of {} fail</title></circle>"#,
            x(point.time_ns),
            y(point.percent()),
            millis(point.time_ns),
            point.failed,
            point.runs
        ));
    }

    let description = "The share of failing reruns, by the step from which they make new random choices";
    Some(format!(
        r#"<svg viewBox="0 0 450 130" role="img" aria-label="{description}">{}</svg>"#,
        parts.concat()
    ))
}

fn label(x: u64, y: u64, anchor: &str, text: &str) -> String {
    format!(r#"<text x="{x}" y="{y}" text-anchor="{anchor}">{text}</text>"#)
}
