//! Finds the caller of a frame by `.eh_frame` or `.debug_frame`.

use gimli::{
    BaseAddresses, CfaRule, DebugFrame, EhFrame, EhFrameHdr, Encoding, EvaluationResult, Format,
    FrameDescriptionEntry, ParsedEhFrameHdr, RegisterRule, UnwindContext, UnwindExpression, UnwindSection,
    UnwindTableRow, Value,
};

use super::elf::Elf;
use super::registers::{RETURN_ADDRESS, ReadWord, Registers};
use super::{Reader, Unwound, reader};

/// An expression can loop. Real ones have a dozen operations.
const MAX_OPERATIONS: u32 = 256;

pub(super) struct UnwindTables {
    bases: BaseAddresses,
    index: Option<ParsedEhFrameHdr<Reader>>,
    eh_frame: EhFrame<Reader>,
    debug_frame: DebugFrame<Reader>,
}

impl UnwindTables {
    pub(super) fn new(elf: &Elf, described: &Elf) -> Self {
        let address = |section| elf.address_of(section).unwrap_or_default();
        let bases = BaseAddresses::default()
            .set_eh_frame_hdr(address(".eh_frame_hdr"))
            .set_eh_frame(address(".eh_frame"))
            .set_text(address(".text"));
        // Linkers store the count in four bytes. A larger one could overflow in the search.
        let index = elf.section(".eh_frame_hdr").filter(|it| it.get(2) == Some(&gimli::DW_EH_PE_udata4.0));
        let index = EhFrameHdr::from(reader(index)).parse(&bases, 8).ok();
        let mut eh_frame = EhFrame::from(reader(elf.section(".eh_frame")));
        let mut debug_frame = DebugFrame::from(reader(described.section(".debug_frame")));
        if cfg!(target_arch = "aarch64") {
            eh_frame.set_vendor(gimli::Vendor::AArch64);
            debug_frame.set_vendor(gimli::Vendor::AArch64);
        }
        Self { bases, index, eh_frame, debug_frame }
    }

    pub(super) fn unwind(&self, address: u64, registers: &Registers, read: ReadWord) -> Option<Unwound> {
        let Self { bases, eh_frame, debug_frame, .. } = self;
        let mut context = UnwindContext::new();
        if let Some(entry) = self.entry_in_eh_frame(address) {
            let row = entry.unwind_info_for_address(eh_frame, bases, &mut context, address).ok()?;
            return Frame { registers, read, code: &|it| Some(it.get(eh_frame).ok()?.0) }.caller(row);
        }
        let entry = debug_frame.fde_for_address(bases, address, DebugFrame::cie_from_offset).ok()?;
        let row = entry.unwind_info_for_address(debug_frame, bases, &mut context, address).ok()?;
        Frame { registers, read, code: &|it| Some(it.get(debug_frame).ok()?.0) }.caller(row)
    }

    fn entry_in_eh_frame(&self, address: u64) -> Option<FrameDescriptionEntry<Reader>> {
        let Self { bases, index, eh_frame, .. } = self;
        match index.as_ref().and_then(ParsedEhFrameHdr::table) {
            Some(table) => table.fde_for_address(eh_frame, bases, address, EhFrame::cie_from_offset).ok(),
            None => eh_frame.fde_for_address(bases, address, EhFrame::cie_from_offset).ok(),
        }
    }
}

/// What the rules of a table can refer to.
struct Frame<'a> {
    registers: &'a Registers,
    read: ReadWord<'a>,
    code: &'a dyn Fn(&UnwindExpression<usize>) -> Option<Reader>,
}

impl Frame<'_> {
    fn caller(&self, row: &UnwindTableRow<usize>) -> Option<Unwound> {
        let register = |number: &gimli::Register| self.registers.get(number.0.into());
        let base = match row.cfa() {
            CfaRule::RegisterAndOffset { register: of, offset } => register(of)?.wrapping_add_signed(*offset),
            CfaRule::Expression(expression) => self.evaluate(expression, None)?,
        };
        let mut caller = self.registers.clone();
        for (number, rule) in row.registers() {
            let Some(value) = caller.0.get_mut(usize::from(number.0)) else { continue };
            *value = match rule {
                RegisterRule::SameValue => *value,
                RegisterRule::Offset(offset) => (self.read)(base.wrapping_add_signed(*offset)),
                RegisterRule::ValOffset(offset) => Some(base.wrapping_add_signed(*offset)),
                RegisterRule::Register(other) => register(other),
                RegisterRule::Expression(it) => self.evaluate(it, Some(base)).and_then(self.read),
                RegisterRule::ValExpression(it) => self.evaluate(it, Some(base)),
                _ => None,
            };
        }
        // On x86-64, a call always leaves its return address in memory.
        let has_rule = row.register(gimli::Register(RETURN_ADDRESS as u16)).is_some();
        Some(match caller.get(RETURN_ADDRESS).filter(|_| has_rule || cfg!(target_arch = "aarch64")) {
            Some(address) => Unwound::Caller(Box::new(caller.returned(address, base))),
            None => Unwound::End,
        })
    }

    fn evaluate(&self, expression: &UnwindExpression<usize>, base: Option<u64>) -> Option<u64> {
        let encoding = Encoding { address_size: 8, format: Format::Dwarf32, version: 4 };
        let mut evaluation = gimli::Expression((self.code)(expression)?).evaluation(encoding);
        evaluation.set_max_iterations(MAX_OPERATIONS);
        base.into_iter().for_each(|base| evaluation.set_initial_value(base));
        let mut state = evaluation.evaluate();
        loop {
            state = match state.ok()? {
                EvaluationResult::Complete => return evaluation.value_result()?.to_u64(u64::MAX).ok(),
                EvaluationResult::RequiresMemory { address, size: 8, .. } => {
                    evaluation.resume_with_memory(Value::Generic((self.read)(address)?))
                }
                EvaluationResult::RequiresRegister { register, .. } => {
                    evaluation.resume_with_register(Value::Generic(self.registers.get(register.0.into())?))
                }
                _ => return None,
            };
        }
    }
}
