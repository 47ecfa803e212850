"""Documents of an index, with a commit for each."""
import tantivy

builder = tantivy.SchemaBuilder()
builder.add_integer_field("v", stored=True, indexed=True)
index = tantivy.Index(builder.build(), path=".")
index.config_reader(reload_policy="manual")
writer = index.writer(heap_size=15_000_000, num_threads=1)


def add(value):
    writer.add_document(tantivy.Document.from_dict({"v": value}, index.schema))
    writer.commit()


def read():
    index.reload()
    searcher = index.searcher()
    return [searcher.doc(address)["v"][0] for _, address in searcher.search(tantivy.Query.all_query(), 1000).hits]
