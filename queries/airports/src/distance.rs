//! Great-circle distances. The standard library's sine differs between platforms, and plans must not. This module
//! therefore uses only the four basic operations, whose results IEEE 754 fixes.

use std::f64::consts::FRAC_PI_2;

/// The mean radius of the Earth in kilometres, and half its circumference.
const RADIUS: f64 = 6371.0;
const DISTANCE_MAX: i32 = 20_015;

/// The number of terms after which the series of the sine is exact to 15 digits, for angles of up to 180 degrees.
const SINE_TERMS: i32 = 14;

/// A latitude and a longitude in radians.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Coordinates {
    latitude: f64,
    longitude: f64,
}

impl Coordinates {
    /// Parses decimal degrees.
    pub(crate) fn parse(latitude: &str, longitude: &str) -> Option<Self> {
        let radians = |degrees: &str| degrees.parse().ok().map(f64::to_radians);
        Some(Self { latitude: radians(latitude)?, longitude: radians(longitude)? })
    }

    /// Returns the distance, rounded to kilometres.
    pub(crate) fn distance(self, other: Self) -> i32 {
        let cosines = sine(FRAC_PI_2 - self.latitude) * sine(FRAC_PI_2 - other.latitude);
        let of_route = haversine(self.latitude - other.latitude)
            + cosines * haversine(self.longitude - other.longitude);

        // The haversine grows with the distance, so a binary search inverts it.
        let (mut low, mut high) = (0, DISTANCE_MAX);
        while low < high {
            let middle = i32::midpoint(low, high);
            if haversine((f64::from(middle) + 0.5) / RADIUS) <= of_route {
                low = middle + 1;
            } else {
                high = middle;
            }
        }
        low
    }
}

fn haversine(angle: f64) -> f64 {
    let half = sine(angle / 2.0);
    half * half
}

fn sine(angle: f64) -> f64 {
    let (mut sum, mut term) = (angle, angle);
    for n in 1..SINE_TERMS {
        term *= -angle * angle / f64::from(2 * n * (2 * n + 1));
        sum += term;
    }
    sum
}
