//! The ratios that quorumgate must reach, and the table that compares the measured ones with them.

use std::path::PathBuf;

use crate::common::figure::Figure;
use crate::common::table::{Cell, Table};
use crate::common::values;

/// The earlier quorumgate that some targets refer to, from `--base=PATH`.
pub(crate) fn base_program() -> Option<PathBuf> {
    let path = values("base").pop().map(PathBuf::from);
    if path.is_none() {
        println!("SKIPPED the comparison with an earlier build: needs --base=PATH");
    }
    path
}

/// The required ratio and the goal. The goal is the stricter one, so it shows whether higher is better.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Bounds {
    pub(crate) required: f64,
    pub(crate) goal: f64,
}

/// Measured ratios, by quantity and case.
#[derive(Debug, Default)]
pub(crate) struct Targets(Vec<(&'static str, String, Vec<Cell>)>);

impl Targets {
    /// Records `dividend / divisor`. A case without bounds is shown for comparison.
    pub(crate) fn add(
        &mut self,
        quantity: &'static str,
        case: &str,
        [dividend, divisor]: [&Figure; 2],
        bounds: Option<Bounds>,
    ) {
        let ratio = dividend.median() / divisor.median();
        let texts = bounds.map_or_else(Default::default, |Bounds { required, goal }| {
            let meets = |bound: f64| (ratio - bound) * (goal - required) >= 0.0;
            let reached = match (meets(required), meets(goal)) {
                (_, true) => "goal",
                (true, false) => "required",
                (false, false) => "MISSED",
            };
            let sign = if goal > required { ">=" } else { "<=" };
            [format!("{sign} {required}"), format!("{sign} {goal}"), reached.to_owned()]
        });
        let cells = [Cell::Ratio(ratio)].into_iter().chain(texts.map(Cell::Text));
        self.0.push((quantity, case.to_owned(), cells.collect()));
    }

    pub(crate) fn table(mut self) -> Table {
        let columns = ["measured", "required", "goal", "reached"];
        let mut table = Table::new("Targets: ratios within this run", &columns);
        self.0.sort_by_key(|(quantity, ..)| quantity.to_lowercase());
        for (quantity, case, cells) in self.0 {
            table.row(format!("{quantity}: {case}"), cells);
        }
        table
    }
}
