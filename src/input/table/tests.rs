//! Cells, sheets and limits of workbooks. The tests of statements and payout files cover CSV.

use rust_xlsxwriter::{Chart, ChartType, Worksheet};
use stampede_testkit::tables::{SHEET, edited, pack, saved, sheet, unpack, workbook, xlsx};
use zip::CompressionMethod::{Deflated, Stored};

use super::*;
use crate::limits::{
    WORKBOOK_BYTES_MAX, WORKBOOK_METADATA_BYTES_MAX, WORKBOOK_PARTS_MAX, WORKBOOK_SHEETS_MAX,
    WORKBOOK_STRINGS_BYTES_MAX,
};

const ID: Column = Column::new("id", &["id"]);
const VALUE: Column = Column::new("value", &["value"]);
const LAYOUT: Layout = Layout { required: &[&[ID], &[VALUE]], optional: &[] };
const STRINGS: &str = "xl/sharedStrings.xml";

/// Returns the number and the value of each row.
fn read(bytes: &[u8]) -> Result<Vec<(u64, String)>, String> {
    Ok(read_mapped(bytes, &[])?.into_iter().map(|(at, value)| (at.row, value)).collect())
}

fn read_mapped(bytes: &[u8], mappings: &[&str]) -> Result<Vec<(Location, String)>, String> {
    let mappings: Vec<_> =
        mappings.iter().map(|text| Mapping::parse(text)).collect::<Result<_, _>>()?;
    let mut table = Table::open(saved(bytes).path(), LAYOUT, &mappings, |_| {})?;
    let mut rows = Vec::new();
    while table.next()? {
        rows.push((table.location(), table.text(VALUE)?.to_owned()));
    }
    Ok(rows)
}

fn with_value(value: &str) -> Vec<u8> {
    xlsx(&format!("Id,Value\na,{value}"))
}

#[track_caller]
fn assert_refused(bytes: &[u8], cause: &str) {
    let why = read(bytes).unwrap_err();
    assert!(why.contains(cause), "{why}");
}

/// Changes the unpacked size that the archive states for a part.
fn declaring(mut archive: Vec<u8>, part: &str, bytes: u64) -> Vec<u8> {
    let names: Vec<usize> =
        (0..archive.len()).filter(|at| archive[*at..].starts_with(part.as_bytes())).collect();
    let [local, central] = names[..] else { panic!("{names:?}") };
    for at in [local - 8, central - 22] {
        archive[at..at + 4].copy_from_slice(&u32::try_from(bytes).unwrap().to_le_bytes());
    }
    archive
}

#[test]
fn cell_gives_the_value_that_a_spreadsheet_shows() {
    for (entered, text) in [
        ("20000.00", "20000"),
        ("-20000", "-20000"),
        ("999999999999999", "999999999999999"),
        ("'00012345678901234567890", "00012345678901234567890"),
        ("=2*10000=20000", "20000"),
        ("=22200/1.11=19999.999999999996", "20000"),
        ("=LOWER(A1)=id", "id"),
        ("2026-10-05 10:14:51", "2026-10-05 10:14:51.000"),
        ("2026-12-31 23:59:59", "2026-12-31 23:59:59.000"),
        ("2026-10-05", "2026-10-05"),
        ("", ""),
    ] {
        assert_eq!(read(&with_value(entered)), Ok(vec![(2, text.to_owned())]), "{entered}");
    }
    let inline = edited(
        &with_value("7"),
        SHEET,
        r#"s="1"><v>7</v>"#,
        r#"t="inlineStr"><is><t>a &amp; b</t></is>"#,
    );
    assert_eq!(read(&inline).unwrap()[0].1, "a & b");
}

#[test]
fn dates_of_the_1904_system_are_the_same_days() {
    let in_1904 = edited(
        &with_value("2026-10-05 12:00:00"),
        "xl/workbook.xml",
        "<workbookPr ",
        r#"<workbookPr date1904="1" "#,
    );
    let same_day = edited(&in_1904, SHEET, "46300.5", "44838.5");
    assert_eq!(read(&same_day).unwrap()[0].1, "2026-10-05 12:00:00.000");
}

#[test]
fn unusable_cell_is_named_only_if_it_is_used() {
    for (entered, cause) in [
        ("1000000000000000", "is a number of more than 15 digits"),
        ("12345678901234567890", "is a number of more than 15 digits"),
        ("20.125", "is a number with a fraction"),
        ("0.001", "is a number with a fraction"),
        ("999999999999.01", "is a number with a fraction"),
        ("=1/0=#DIV/0!", "is an error"),
    ] {
        assert_refused(&with_value(entered), &format!("row 2, column 2 (value) {cause}"));
        let unused = xlsx(&format!("Id,Other,Value\n{entered},{entered},1"));
        assert_eq!(read(&unused).unwrap().len(), 1);
    }
    assert_refused(
        &edited(&with_value("=3+4=7"), SHEET, "<v>7</v>", "<v></v>"),
        "(value) is a formula without a saved result",
    );
}

#[test]
fn rows_have_the_numbers_that_a_spreadsheet_shows() {
    let table =
        "\nReport\n\n,Id,,Value\n,a,,1,note\n,,,\n\n,Id,,Value\n,b\n,,,,note\n,Value,Id\n,2,c";
    assert_eq!(
        read(&xlsx(table)),
        Ok(vec![(5, "1".to_owned()), (9, String::new()), (12, "2".to_owned())])
    );
    assert_refused(&xlsx("Id,Value\na;1"), "row 2 is in one cell");
    assert_refused(&xlsx("Id;Value\na;1"), "each in a cell of its own");
}

#[test]
fn every_sheet_with_the_header_is_read() {
    let table = || sheet("Id,Value\na,1");
    let summary = || sheet("Summary\nTotal,1");
    let mut chart = Chart::new(ChartType::Bar);
    chart.add_series().set_values(("Sheet2", 1, 1, 1, 1));
    let mut picture = Worksheet::new_chartsheet();
    picture.insert_chart(0, 0, &chart).unwrap();
    let sheets = [picture, summary(), sheet("Id,Value"), table(), sheet(""), sheet("Id,Value")];
    assert_eq!(read(&workbook(sheets)), Ok(vec![(2, "1".to_owned())]));
    assert_eq!(read(&xlsx("Id,Value")), Ok(Vec::new()));
    let mut hidden = table();
    hidden.set_hidden(true);
    assert_refused(&workbook([table(), summary(), hidden]), "sheet 3 is hidden");
    assert_refused(&workbook([summary()]), "no row names the columns id, value");
    assert_refused(
        &workbook([table(), sheet("Id,Nilai\nb,2")]),
        "sheet 2, row 1 has no column for value",
    );
    let days =
        workbook([table(), summary(), sheet("Tuesday\nValue,Note,Id\n2,,b\n=1/0=#DIV/0!,,c")]);
    assert_refused(&days, "sheet 3, row 4, column 1 (value) is an error");
    let rows =
        read_mapped(&workbook([table(), summary(), sheet("Tuesday\nValue,Note,Id\n2,,b")]), &[])
            .unwrap();
    let rows: Vec<_> = rows.iter().map(|(at, value)| format!("{at}: {value}")).collect();
    assert_eq!(rows, ["sheet 1, row 2: 1", "sheet 3, row 3: 2"]);
}

#[test]
fn missing_column_is_named_and_can_be_mapped() {
    let csv = "Laporan\nId,Value (net),Nilai 1,Nilai 2\na,1,2,3";
    for file in [
        csv.as_bytes().to_vec(),
        csv.replace(',', ";").into_bytes(),
        workbook([sheet("Ringkasan"), sheet(csv)]),
    ] {
        assert_refused(
            &file,
            "the header in row 2 has no column for value: name it with --column value=HEADING",
        );
        let value =
            |mappings: &[&str]| read_mapped(&file, mappings).map(|mut rows| rows.remove(0).1);
        assert_eq!(value(&["Value=nilai 2"]), Ok("3".to_owned()));
        assert_eq!(value(&["value=Id", "id=Nilai 1"]), Ok("a".to_owned()));
        for (mappings, cause) in [
            (&["value=Nilai 3"][..], "row 2 lacks the heading that --column value gives"),
            (&["price=Nilai 1"], "--column price is not one of id, value"),
            (&["value=Nilai 1", "value=Nilai 2"], "repeats a name or a heading"),
            (&["value=Nilai 1", "id=Nilai 1"], "repeats a name or a heading"),
            (&["value"], "must be NAME=HEADING"),
        ] {
            assert!(value(mappings).is_err_and(|why| why.contains(cause)), "{mappings:?}");
        }
    }
    assert_eq!(read(b"Id,Value (Rp)\na,1").unwrap().len(), 1);
    assert_eq!(read_mapped(b"Id,Value,Net\na,1,2", &["value=Net"]).unwrap()[0].1, "2");
}

#[test]
fn other_formats_get_the_next_step() {
    let archive = |part: &str| pack(&[(part, "Id,Value")], Stored);
    for (bytes, cause) in [
        (
            b"\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1".to_vec(),
            "old .xls workbook, or has a password: save it as xlsx",
        ),
        (archive("mimetype"), "OpenDocument file: save it as xlsx"),
        (archive("xl/workbook.bin"), ".xlsb workbook: save it as xlsx"),
        (archive("statement.csv"), "not an xlsx workbook: unpack it"),
        (b"\xef\xbb\xbf\r\n<html><table>".to_vec(), "web page or XML"),
        (b"%PDF-1.7".to_vec(), "PDF document"),
    ] {
        assert_refused(&bytes, cause);
    }
    assert_eq!(read(b"<Report>\nId,Value\na,1").unwrap().len(), 1);
}

#[test]
fn damaged_workbook_is_refused_without_quoting_it() {
    let good = xlsx("Id,Value\na,1\nb,2\nc,3");
    assert_refused(&good[..good.len() / 2], "damaged or incomplete");
    for (from, to) in
        [("</sheetData>", ""), ("A4", "A2"), ("B3", "A3"), (r#"r="B3""#, r#"r="B3" t="Siti""#)]
    {
        let why = read(&edited(&good, SHEET, from, to)).unwrap_err();
        assert!(why.contains("damaged or incomplete") && !why.contains("Siti"), "{why}");
    }
}

/// The stated sizes are false, so a reader that unpacked the parts would give another message.
#[test]
fn workbook_past_a_limit_is_refused_before_it_is_unpacked() {
    let good = with_value("1");
    let huge = u64::from(u32::MAX) - 1;
    for (part, bytes, cause) in [
        (STRINGS, WORKBOOK_STRINGS_BYTES_MAX + 1, "shared strings have more than 512 MiB"),
        ("xl/styles.xml", WORKBOOK_METADATA_BYTES_MAX + 1, "more than 32 MiB"),
        (SHEET, huge, "it unpacks to more than 4096 MiB"),
    ] {
        assert_refused(&declaring(good.clone(), part, bytes), cause);
    }
    let file = saved(&good);
    file.as_file().set_len(WORKBOOK_BYTES_MAX + 1).unwrap();
    let why = Table::open(file.path(), LAYOUT, &[], |_| {}).err().unwrap();
    assert!(why.contains("it has more than 4096 MiB"), "{why}");
    let mut parts = unpack(&good);
    parts.extend((0..WORKBOOK_PARTS_MAX).map(|number| (number.to_string(), Vec::new())));
    assert_refused(&pack(&parts, Stored), "more than 10000 parts");
    let sheets = r#"<sheet name="Sheet1" r:id="rId1"/>"#.repeat(WORKBOOK_SHEETS_MAX) + "</sheets>";
    assert_refused(&edited(&good, "xl/workbook.xml", "</sheets>", &sheets), "more than 400 sheets");
}

#[test]
fn zip_bomb_is_refused_whatever_size_it_states() {
    let padded = format!("<sheetData>{}", " ".repeat(8 << 20));
    let bomb = edited(&with_value("1"), SHEET, "<sheetData>", &padded);
    assert_refused(&bomb, "more than 200 times its size");
    assert_refused(&declaring(bomb, SHEET, 2_000), "damaged");
}

#[test]
fn long_row_late_header_and_deep_nesting_are_refused() {
    let long = edited(&with_value("long"), STRINGS, "long", &"x".repeat(TABLE_ROW_BYTES_MAX));
    assert_refused(&long, "row 2 cannot be read: it has more than");
    let late = format!(
        "{}Id,Value\na,1",
        format!("{}\n", "x".repeat(1_024)).repeat(TABLE_ROW_BYTES_MAX / 1_024)
    );
    assert_refused(&xlsx(&late), "no row names");
    assert_refused(late.as_bytes(), "no row names");
    assert_refused(
        &edited(&with_value("1"), SHEET, "<v>1</v></c></row></sheetData>", &"<is>".repeat(100_000)),
        "damaged",
    );
}

#[test]
fn progress_follows_the_rows_to_the_size_of_the_file() {
    let rows: String = (0..10_000_u64).map(|row| format!("{row},{}\n", row.pow(3))).collect();
    let bytes =
        pack(&unpack(&workbook([sheet("Summary"), sheet(&format!("Id,Value\n{rows}"))])), Deflated);
    let mut table = Table::open(saved(&bytes).path(), LAYOUT, &[], |_| {}).unwrap();
    let mut progress = Vec::new();
    while table.next().unwrap() {
        progress.push(table.bytes_read() * 100 / bytes.len() as u64);
    }
    assert!(progress.is_sorted() && (35..70).contains(&progress[5_000]), "{}", progress[5_000]);
    assert_eq!(table.bytes_read(), bytes.len() as u64);
}
