//! Replaces `#[test]` in the modules of the declarations.

use proc_macro::{Delimiter, Group, TokenStream, TokenTree};

/// Makes a simulated test with threads, which awaits the search that the function would run.
#[proc_macro_attribute]
pub fn test(_: TokenStream, function: TokenStream) -> TokenStream {
    let tokens = function.clone().into_iter().map(|token| token.to_string());
    let name = tokens.skip_while(|word| word != "fn").nth(1).expect("a test is a function");
    let parse = |text: String| text.parse::<TokenStream>().expect("it is Rust");

    let head = format!("#[sim_tokio::test(flavor = \"multi_thread\", worker_threads = 2)] async fn {name}()");
    let body = TokenStream::from_iter([function, parse(format!("sim_calls::search_of({name}).await"))]);
    parse(head).into_iter().chain([TokenTree::Group(Group::new(Delimiter::Brace, body))]).collect()
}
