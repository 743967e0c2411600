//! Tests of curves, from the bytes of a file to the arrivals of a run.

use super::table::points;
use crate::Scenario;

const POINTS: [[f64; 2]; 3] = [[0.0, 10.5], [60.0, 1_200.0], [180.0, 30.0]];

#[test]
fn every_export_gives_the_same_points() {
    for text in [
        "0,10.5\n60,1200\n180,30",
        "sep=,\r\n\"Time\",\"orders\"\r\n1788595200000,10.5\r\n1788595260000,1200\r\n\
         1788595320000,\r\n1788595380000,30\r\n",
        "Time;a\n2026-09-05 08:00:00;10.5 req/s\n2026-09-05 08:01:00;1.20K req/s\n\
         2026-09-05 08:02:00;undefined\n2026-09-05 08:03:00;1.8 K req/m",
        "Rush 2026;\n;\nJam;Pesanan\n05/09/2026 08.00;10,5\n05/09/2026 08.01;1.200\n\
         05/09/2026 08.03;30\n;",
        "rate,when\n30,9/13/26 12:02 AM\n\"1,200\",9/13/26 12:00 AM\n10.5,9/12/26 11:59 PM",
        "2026-09-05T08:00:00+0700\t1.05e1\n2026-09-05T01:01:00Z\t1 200\n2026-09-05T01:03:00Z\t30",
        "minute,Orders Per Minute (avg),note\n0,630,calm\n1,72000,\n3,1800,",
        "ms,orders/5m\n0,3150\n60000,360000\n180000,9000",
        "08:00, 10.5\r08:01, 1200\r08:03:00, 30",
    ] {
        assert_eq!(points(text, None).expect(text), POINTS, "{text}");
    }
    for text in [
        "t,a,b\n0s,1,10.5\n1min,2,1200\n3min,,30",
        "No,Jam,b\n1,08:00,10.5\n2,08:01,1200\n3,08:03,30",
        "#,Minute,b\n1,0,10.5\n2,1,1200\n3,3,30",
    ] {
        assert_eq!(points(text, Some("b")).expect(text), POINTS, "{text}");
    }
}

#[test]
fn unclear_file_is_refused_with_its_line() {
    for (text, expected) in [
        ("t;r\r\n\r\n0;950\r\n1;1.200", "line 4: \"1.200\" can be read in two ways"),
        ("05/09/2026,1\n06/09/2026,2", "line 2: \"06/09/2026\" can be read in two ways"),
        ("t,r\n46270.25,1\n46270.5,2", "line 2: \"46270.25\" may be seconds or"),
        ("t,r\n2026-13-05,1\n2026-12-06,2", "line 2: \"2026-13-05\" is not a time"),
        ("08.00,1\n08.15,2", "line 2: \"08.15\" can be read in two ways"),
        ("t,pesanan per menit\n0,1\n1,2", "has an unknown period"),
        ("No,Jam,Pesanan\n1,8,5\n2,9,6", "unclear which column has the times"),
        ("0,1\n1,-2", "line 2: \"-2\" is not a rate"),
        ("0,1\n1,12 ms", "line 2: \"12 ms\" is not a rate"),
        ("0,1\n1,2\nTotal\u{1b},3", "line 3: \"Total\\u{1b}\" is not a time"),
        ("0,1\n2,2\n2,3", "line 3: \"2\" repeats a time"),
        ("t,r\n0,1\n1,2,5", "line 3 has over 2 cells"),
        ("t,a,b\n0,1,2", "one of its series, which are [\"a\", \"b\"]"),
        ("t,r\n0,\n1,", "no column of rates"),
        ("t,r", "no line begins with a time and a rate"),
        (&"0,1\n".repeat(100_001), "over 100000 lines"),
    ] {
        let error = points(text, None).unwrap_err().to_string();
        assert!(error.contains(expected), "{expected}: {error}");
    }
}

/// Loads a day that climbs from 0 to 101 buyers a second at noon, and falls again. The file is in
/// UTF-16, and is gone when this returns.
fn day(keys: &str) -> anyhow::Result<(Scenario, String)> {
    let folder = tempfile::tempdir()?;
    let export = "\u{feff}hour\torders\r\n0\t0\r\n12\t101\r\n24\t0\r\n".encode_utf16();
    let bytes: Vec<u8> = export.flat_map(u16::to_le_bytes).collect();
    std::fs::write(folder.path().join("day.csv"), bytes)?;

    let path = folder.path().join("day.toml");
    let text = format!(
        "name = 'day'\nhypothesis = 'it holds'\ncluster.nodes = 3\nphases.warm_up = '4s'\n\
         phases.settle = '6s'\ntraffic.like = 'ordinary'\ntraffic.arrivals = 'day.csv'\n{keys}"
    );
    std::fs::write(&path, text)?;
    Scenario::load(path.to_str().unwrap())
}

#[test]
fn curve_decides_the_run_unless_the_scenario_does() {
    for (keys, length_s, buyers, peak) in [
        ("traffic.speed = 12", 7_200, 363_600, 101.0),
        ("traffic.speed = 864\ntraffic.size = 0.5", 100, 2_525, 50.5),
        ("phases.faults = '90s'\ntraffic.orders = '10/s'", 100, 1_000, 20.0),
    ] {
        let (scenario, text) = day(keys).unwrap();
        let length = scenario.traffic_length();
        assert_eq!((length.as_secs(), scenario.buyers()), (length_s, buyers), "{keys}");
        assert_eq!(scenario.curve_peak(), Some((peak, length / 2)), "{keys}");

        let arrived = [0, 1, 2, 4].map(|quarters| length * quarters / 4).map(scenario.arrived_by());
        assert_eq!(arrived, [0, buyers / 8, buyers / 2, buyers], "{keys}");
        for stored in [text, toml::to_string(&scenario).unwrap()] {
            assert_eq!(Scenario::parse(&stored).unwrap(), scenario);
        }
    }
}

#[test]
fn curve_beyond_a_limit_is_refused_with_the_remedy() {
    for (keys, expected) in [
        ("", "the limit is 3h; set traffic.speed to at least 8"),
        ("traffic.speed = 9000", "play for 9s 600ms, but phases.warm_up and phases.settle take"),
        ("traffic.speed = nan", "traffic.speed must be a number above 0"),
        ("traffic.speed = 60\ntraffic.size = 1000", "peak is above the limit of 100000/s"),
        ("traffic.speed = 60\nphases.faults = '9s'", "both set the length"),
        ("traffic.speed = 60\ntraffic.size = 2\ntraffic.orders = '9/s'", "both set the rate"),
        ("guards.dsik = '1GiB'", "(line 8)"),
    ] {
        let error = format!("{:#}", day(keys).unwrap_err());
        assert!(error.contains(expected), "{keys}: {error}");
    }
}
