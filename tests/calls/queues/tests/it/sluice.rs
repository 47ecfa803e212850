use sim_calls::{Object, Search};

use crate::bytes::{add_reader, add_writer, fill_and_consume};

#[test]
fn pipe() {
    let declaration = async |object: &mut Object| {
        let (reader, writer) = sluice::pipe::pipe();
        add_writer(object, writer);
        add_reader(object, reader).op_mut("fill_buf", fill_and_consume);
        object.require_sequential_order();
    };
    // A false alarm: a read that waits has already freed the last chunk, so a cancelled one has half an effect.
    Search::new(declaration).known_failure("no sequential order, after a cancelled").run();
}
