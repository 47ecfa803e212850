//! The attributes `#[sim_runner::test]` and `#[sim_io::test]`. They do the same, through the crate that the program
//! depends on; the code that runs is in `sim_runner::testing`.
//!
//! ```text
//!   #[test(seeds = 9)] async fn name() {..}  ──►  #[test] fn name() { async fn name() {..}  testing::run_main(..,
//! ```
//! name) }
//!
//! Attributes of the function go to the outer one, so that `#[ignore]` and `#[should_panic]` mean what they mean on any
//! test. The tokens of the function stay as they are, so that errors point at them. That little is read by hand.

mod flavor;

use proc_macro::{Delimiter, Group, TokenStream, TokenTree};

use crate::flavor::Flavor;

/// Only with this runner does a test take tokio's arguments.
const TOKIO_RUNNER: &str = "::sim_tokio::runner";

/// See `sim_runner::test`.
#[proc_macro_attribute]
pub fn test(arguments: TokenStream, item: TokenStream) -> TokenStream {
    expand_or_complain("::sim_runner", arguments, item)
}

/// The same for programs that depend on `sim-io` only.
#[proc_macro_attribute]
pub fn sim_io_test(arguments: TokenStream, item: TokenStream) -> TokenStream {
    // The path is relative, so that `sim_io` can also be imported from a crate that exports it.
    expand_or_complain("sim_io::runner", arguments, item)
}

/// The same for programs that depend on `sim-tokio` only.
#[proc_macro_attribute]
pub fn sim_tokio_test(arguments: TokenStream, item: TokenStream) -> TokenStream {
    if let Some(reordered) = below_other_attributes(&arguments, &item) {
        return reordered;
    }

    expand_or_complain(TOKIO_RUNNER, arguments, item)
}

/// The attributes that ignore a test where nodes cannot run. `what` it has needs them.
fn ignored_without_nodes(what: &str) -> String {
    const SYSTEMS: &str = "all(target_os = \"linux\", target_env = \"gnu\", any(target_arch = \"x86_64\", target_arch = \"aarch64\"))";
    format!(
        "#[cfg_attr(not({SYSTEMS}), ignore = \"{what} needs Linux with glibc, on x86-64 or AArch64. To run it in a container: \
         docker run --rm -v $PWD:/work -w /work rust cargo test\")]
         #[cfg_attr(all({SYSTEMS}, target_feature = \"crt-static\"), ignore = \"{what} needs glibc as a shared library: build without \
         `crt-static`\")]"
    )
}

/// Marks an attribute that has moved below the others. It moves only once, since they may all be built into the compiler.
const HAS_MOVED: &str = "__below_other_attributes";

/// For a function with parameters, returns it with our attribute below its others. One of those, such as `#[rstest]`, must turn it into
/// tests without parameters, and copies our attribute to each.
fn below_other_attributes(arguments: &TokenStream, item: &TokenStream) -> Option<TokenStream> {
    let tokens: Vec<TokenTree> = item.clone().into_iter().collect();
    let function = tokens.iter().position(|token| is_word(token, "fn"))?;
    let has_moved = arguments.clone().into_iter().any(|token| is_word(&token, HAS_MOVED));
    if has_moved || !has_parameters(&tokens[function..]) {
        return None;
    }

    let parse = |text: &str| text.parse::<TokenStream>().expect("it is Rust");
    let grouped = |delimiter, stream| TokenStream::from(TokenTree::Group(Group::new(delimiter, stream)));
    let arguments = TokenStream::from_iter([parse(HAS_MOVED), parse(","), arguments.clone()]);
    let ours =
        TokenStream::from_iter([parse("::sim_tokio::test"), grouped(Delimiter::Parenthesis, arguments)]);

    let (others, function) = tokens.split_at(attributes_of(&tokens));
    let ours = parse("#").into_iter().chain(grouped(Delimiter::Bracket, ours));
    Some(others.iter().cloned().chain(ours).chain(function.iter().cloned()).collect())
}

fn is_word(token: &TokenTree, word: &str) -> bool {
    matches!(token, TokenTree::Ident(ident) if ident.to_string() == word)
}

/// `function` begins with `fn`. Generic parameters count too.
fn has_parameters(function: &[TokenTree]) -> bool {
    !matches!(function.get(2), Some(TokenTree::Group(group)) if group.stream().is_empty())
}

/// `runner` is the path of the crate `sim-runner`.
fn expand_or_complain(runner: &str, arguments: TokenStream, item: TokenStream) -> TokenStream {
    match expand(runner, arguments, item) {
        Ok(expanded) => expanded,
        Err(problem) => format!("::core::compile_error!({problem:?});").parse().expect("it is Rust"),
    }
}

/// Arguments of the attribute.
struct Arguments {
    seeds: Option<u64>,
    /// Seeds that are checked for determinism.
    check_determinism: u64,
    /// Literals that name known causes.
    accept: Vec<String>,
    flavor: Flavor,
    /// The first that has no meaning without a simulation.
    simulated: Option<&'static str>,
}

const SEEDS: u64 = 100;

/// Seeds that are checked when nothing says how many.
const CHECKED: u64 = 3;

fn read(arguments: TokenStream, is_for_tokio: bool) -> Result<Arguments, String> {
    let mut read = Arguments {
        seeds: None,
        check_determinism: 0,
        accept: Vec::new(),
        flavor: Flavor::default(),
        simulated: None,
    };
    let tokens: Vec<TokenTree> = arguments.into_iter().collect();
    let is_comma = |token: &TokenTree| matches!(token, TokenTree::Punct(comma) if comma.as_char() == ',');
    for argument in tokens.split(is_comma).filter(|argument| !argument.is_empty()) {
        let text: Vec<String> = argument.iter().map(ToString::to_string).collect();
        let number = |value: &str| {
            let number = value.replace('_', "").parse::<u64>().ok().filter(|number| *number > 0);
            number.ok_or_else(|| format!("invalid argument `{}`: expected a number above 0", text.join(" ")))
        };
        let simulated = ["`seeds`", "`check_determinism`", "`start_date`"];
        read.simulated =
            read.simulated.or(simulated.into_iter().find(|name| name.trim_matches('`') == text[0]));
        match text.iter().map(String::as_str).collect::<Vec<_>>()[..] {
            ["seeds", "=", value] => read.seeds = Some(number(value)?),
            ["check_determinism", "=", value] => read.check_determinism = number(value)?,
            [HAS_MOVED] => {}
            ["check_determinism"] => read.check_determinism = CHECKED,
            ["accept", "=", value] if value.contains('"') => read.accept.push(value.to_owned()),
            [name, "=", value] if is_for_tokio && read.flavor.read(name, value)? => {}
            _ => {
                let of_tokio = if is_for_tokio { flavor::ARGUMENTS } else { "" };
                return Err(format!(
                    "unknown argument `{}`: expected `seeds = N`, `check_determinism`, `check_determinism = N` or \
                     `accept = \"CAUSE\"`{of_tokio}",
                    text.join(" ")
                ));
            }
        }
    }
    if read.check_determinism == 0 && !read.accept.is_empty() {
        return Err("`accept` requires `check_determinism`".to_owned());
    }
    Ok(read)
}

fn expand(runner: &str, arguments: TokenStream, item: TokenStream) -> Result<TokenStream, String> {
    let has_arguments = arguments
        .clone()
        .into_iter()
        .any(|token| matches!(&token, TokenTree::Ident(_)) && !is_word(&token, HAS_MOVED));
    let is_for_tokio = runner == TOKIO_RUNNER;
    let Arguments { seeds, check_determinism, accept, flavor, simulated } = read(arguments, is_for_tokio)?;
    let accept = accept.join(", ");
    let tokens: Vec<TokenTree> = item.into_iter().collect();
    let function = tokens.iter().position(|token| is_word(token, "fn")).ok_or("expected a function")?;
    let attributes = attributes_of(&tokens);
    let name = tokens.get(function + 1).ok_or("expected the name of a function")?.to_string();
    let is_async = tokens[attributes..function].iter().any(|token| is_word(token, "async"));
    if has_parameters(&tokens[function..]) {
        return Err(format!("`{name}` is a test: expected a function without arguments"));
    }
    let returns = tokens[function..]
        .iter()
        .any(|token| matches!(token, TokenTree::Punct(arrow) if arrow.as_char() == '>'));
    if has_arguments && !is_async && !returns {
        return Err(format!(
            "`{name}` runs its simulations itself: expected no arguments, or a function that returns a `Simulation`"
        ));
    }
    if flavor.is_given() && !is_async {
        return Err(format!("`{name}` has arguments for the body of a tokio test: expected an `async fn`"));
    }
    let run = match (is_async, returns) {
        (true, _) if is_for_tokio => "::sim_tokio::attribute::run".to_owned(),
        (true, _) => format!("{runner}::testing::run_main"),
        (false, true) if is_for_tokio => "::sim_tokio::attribute::run_scenario".to_owned(),
        (false, false) if is_for_tokio => "::sim_tokio::attribute::run_once".to_owned(),
        (false, true) => format!("{runner}::testing::run_scenario"),
        (false, false) => format!("{runner}::testing::run_once"),
    };
    let (before, inner) = tokens.split_at(attributes);
    let expected_panic = before.iter().find_map(expected_panic);
    let simulated = (!is_async).then_some("a cluster").or(simulated);
    let simulated = simulated.or(expected_panic.as_ref().map(|_| "`should_panic`")).filter(|_| is_for_tokio);
    let settings = match (is_for_tokio, is_async) {
        (true, true) => flavor.settings(simulated, seeds.is_some())?,
        (true, false) => flavor::BUILD_FOLDERS.to_owned(),
        (false, _) => String::new(),
    };
    let seeds = seeds.unwrap_or(SEEDS);
    let call = format!(
        "{run}(&{runner}::testing::Test {{ \
             name: {name:?}, module: ::core::module_path!(), package: ::core::env!(\"CARGO_PKG_NAME\"), \
             file: ::core::file!(), is_integration_test: ::core::option_env!(\"CARGO_TARGET_TMPDIR\").is_some(), \
             seeds: {seeds}, check_determinism: {check_determinism}, accept: &[{accept}] }}, {name}, {settings});"
    );
    let call = match expected_panic {
        Some(expected) => format!("{runner}::should_panic::run({expected}, || {{ {call} }});"),
        None => call,
    };
    let call: TokenStream = call.parse().map_err(|error| format!("{error:?}"))?;
    let body: TokenStream = inner.iter().cloned().chain(call).collect();
    // A second `#[ignore]` would cause a warning.
    let is_ignored = before.iter().any(|token| is_attribute(token, "ignore"));
    let ignored = simulated.filter(|_| !is_ignored).map(ignored_without_nodes).unwrap_or_default();
    let outer = format!("{ignored} #[::core::prelude::v1::test] fn {name}()");
    let outer: TokenStream = outer.parse().map_err(|error| format!("{error:?}"))?;
    let body = TokenTree::Group(Group::new(Delimiter::Brace, body));
    Ok(before.iter().cloned().chain(outer).chain([body]).collect())
}

/// How many tokens at the beginning are attributes: pairs of `#` and brackets.
fn attributes_of(tokens: &[TokenTree]) -> usize {
    let is_attribute = |pair: &[TokenTree]| {
        matches!(pair, [TokenTree::Punct(hash), TokenTree::Group(group)]
            if hash.as_char() == '#' && group.delimiter() == Delimiter::Bracket)
    };
    2 * tokens.chunks(2).take_while(|pair| is_attribute(pair)).count()
}

fn is_attribute(token: &TokenTree, name: &str) -> bool {
    let TokenTree::Group(brackets) = token else { return false };
    brackets.stream().into_iter().next().is_some_and(|first| is_word(&first, name))
}

/// If `token` is the brackets of `#[should_panic]`: the literal that it expects, or an empty one.
fn expected_panic(token: &TokenTree) -> Option<String> {
    let TokenTree::Group(brackets) = token else { return None };
    let mut tokens = brackets.stream().into_iter();
    tokens.next().filter(|name| name.to_string() == "should_panic")?;

    let literal = match tokens.last() {
        Some(TokenTree::Group(arguments)) if arguments.delimiter() == Delimiter::Parenthesis => {
            arguments.stream().into_iter().nth(2)
        }
        after_equals_sign => after_equals_sign,
    };
    Some(literal.map_or_else(|| "\"\"".to_owned(), |literal| literal.to_string()))
}
