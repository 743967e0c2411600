//! Size and position of the label on the page as displayed.

use serde::{Deserialize, Serialize};

use super::length::{Length, POINTS_PER_MM};
use super::page::Rect;
use super::{Rejection, RejectionKind, label};
use crate::limits::{
    LABEL_MARGIN_MM, LABEL_POSITIONS_MAX, LABEL_WIDTH_MM, LABEL_WIDTH_MM_MAX, LABEL_WIDTH_MM_MIN,
};

const A4_MM: (f64, f64) = (210.0, 297.0);
/// The space between labels that are placed by default, as a share of their size.
const GAP: f64 = 0.1;
/// Messages round to a tenth of a millimetre, and a value from a message must be accepted.
const TOLERANCE: f64 = 0.051 * POINTS_PER_MM;

/// The caller's choices. The default is the bottom right corner of the last page.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
pub struct Placement {
    /// Counted from 1.
    pub page: Option<u32>,
    /// From the left edge of the page to that of the label.
    pub x: Option<Length>,
    /// From the top edge of the page to that of the label.
    pub y: Option<Length>,
    pub width: Option<Length>,
}

impl Placement {
    /// Places the label on a page of `size` points, clear of `signatures`. A coordinate that the
    /// caller left open moves left or up until the label is clear.
    pub(super) fn place(
        &self,
        page: usize,
        size: (f64, f64),
        signatures: &[Rect],
    ) -> Result<Rect, Rejection> {
        // A photo becomes a huge page, which is printed at the size of A4.
        let scale =
            (size.0.min(size.1) / A4_MM.0).min(size.0.max(size.1) / A4_MM.1) / POINTS_PER_MM;
        let mm = scale.max(1.0) * POINTS_PER_MM;
        let width = self.width(page, size, mm)?;
        let height = width * label::ASPECT;
        let margin = LABEL_MARGIN_MM * mm;
        let off_page = |name: &str, room: f64| {
            let label = dimensions((width, height));
            let paper = dimensions(size);
            invalid(format!(
                "the label ({label}) would reach past the edge of page {page} ({paper}): choose \
                 {name} from 0 to {}mm",
                millimetres(room)
            ))
        };
        let columns =
            positions(self.x, size.0, width, margin).map_err(|room| off_page("x", room))?;
        let rows = positions(self.y, size.1, height, margin).map_err(|room| off_page("y", room))?;
        let mut places = rows.iter().flat_map(|y| {
            columns.iter().map(move |x| Rect { x: (*x, x + width), y: (*y, y + height) })
        });
        let covered =
            |place: Rect| signatures.iter().find(|signature| place.overlap(**signature).is_some());
        places.find(|place| covered(*place).is_none()).ok_or_else(|| {
            let first =
                Rect { x: (columns[0], columns[0] + width), y: (rows[0], rows[0] + height) };
            match covered(first).filter(|_| self.x.is_some() || self.y.is_some()) {
                Some(Rect { x, y }) => {
                    let [left, right, top, bottom] = [x.0, x.1, y.0, y.1].map(millimetres);
                    invalid(format!(
                        "the label ({}) would cover a signature or stamp on page {page}, at x \
                         {left} to {right} mm and y {top} to {bottom} mm: choose another x, y or \
                         page",
                        dimensions((width, height))
                    ))
                }
                None => invalid(format!(
                    "signatures and stamps leave no room on page {page}: choose x and y, or \
                     another page"
                )),
            }
        })
    }

    /// The label's width in points. `mm` is the length that is printed as a millimetre.
    fn width(&self, page: usize, size: (f64, f64), mm: f64) -> Result<f64, Rejection> {
        let min = LABEL_WIDTH_MM_MIN * POINTS_PER_MM;
        let max = (LABEL_WIDTH_MM_MAX * mm).min(size.0).min(size.1 / label::ASPECT);
        if max < min {
            let paper = dimensions(size);
            let label = dimensions((min, min * label::ASPECT));
            let remedy = "choose another page, or print the document to a PDF on larger paper";
            return Err(invalid(format!(
                "page {page} ({paper}) is smaller than the smallest label ({label}): {remedy}"
            )));
        }
        match self.width.map(|width| width.points(size.0)) {
            None => Ok((LABEL_WIDTH_MM * mm).min(max)),
            Some(width) if (min - TOLERANCE..=max + TOLERANCE).contains(&width) => {
                Ok(width.clamp(min, max))
            }
            Some(width) => {
                let fault = if width < min { "too narrow to read and scan" } else { "too wide" };
                let min = millimetres(min);
                let max = millimetres(max);
                Err(invalid(format!(
                    "the label would be {fault} on page {page}: choose a width from {min}mm to \
                     {max}mm"
                )))
            }
        }
    }
}

/// The positions to try along a side of the page, best first. If the chosen one is off the page,
/// returns the highest that is on it.
fn positions(chosen: Option<Length>, side: f64, label: f64, margin: f64) -> Result<Vec<f64>, f64> {
    let room = (side - label).max(0.0);
    if let Some(position) = chosen.map(|length| length.points(side)) {
        return if position <= room + TOLERANCE { Ok(vec![position.min(room)]) } else { Err(room) };
    }
    let margin = margin.min(room / 2.0);
    let steps = (0..LABEL_POSITIONS_MAX)
        .map(|step| room - margin - f64::from(step) * label * (1.0 + GAP) / 2.0);
    Ok(steps.take_while(|position| *position >= margin / 2.0).collect())
}

fn millimetres(points: f64) -> f64 {
    (points / POINTS_PER_MM * 10.0).round() / 10.0
}

fn dimensions((width, height): (f64, f64)) -> String {
    format!("{} by {} mm", millimetres(width), millimetres(height))
}

fn invalid(message: String) -> Rejection {
    RejectionKind::PlacementInvalid.because(message)
}
