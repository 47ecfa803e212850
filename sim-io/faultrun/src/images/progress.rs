//! Shows on standard error how much of a layer has been read: as a bar on a terminal, and as a line elsewhere.

use std::io::Read;

use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};
use sim_cli::internal::out::print_error;

use super::size::Size;

pub(super) fn shown<'a>(label: String, size: Size, stream: Box<dyn Read + 'a>) -> Box<dyn Read + 'a> {
    let bar = ProgressBar::new(size.0);
    if bar.is_hidden() {
        print_error(&format!("{label} ({size})"));
        return stream;
    }
    let style = ProgressStyle::with_template("{msg} {wide_bar} {bytes} of {total_bytes}, {bytes_per_sec}");
    let bar = bar.with_style(style.expect("the template is valid"));
    Box::new(bar.with_message(label).with_finish(ProgressFinish::AndClear).wrap_read(stream))
}
