//! Trigonometry in degrees.
//!
//! Converting to radians alone would make `sind(30)` 0.49999999999999994. Each function therefore divides by the result
//! in radians at a reference angle of 30, 45 or 60 degrees, and multiplies by the exact result for that angle. The
//! order of the operations decides the last bit, and is the one that reproduces the results of PostgreSQL 15.

/// Returns the sine of a finite angle. It is an odd function even at its zeros: 180 gives 0, and -180 gives -0.
pub(super) fn sin(angle: f64) -> f64 {
    let direction = Direction::of(angle);
    let size = acute_sin(direction.elevation, 90.0 - direction.elevation);
    if direction.is_down { -size } else { size }
}

/// Returns the cosine of a finite angle. Its zeros are positive.
pub(super) fn cos(angle: f64) -> f64 {
    let direction = Direction::of(angle);
    let size = acute_sin(90.0 - direction.elevation, direction.elevation);
    if direction.is_left { -size } else { size }
}

/// Returns the tangent of a finite angle. At a pole, it is infinite with the sign of the sine.
pub(super) fn tan(angle: f64) -> f64 {
    ratio(sin(angle), cos(angle))
}

/// Returns the cotangent of a finite angle. At a pole, the sign of the sine's zero counts: 180 gives `-Infinity`.
pub(super) fn cot(angle: f64) -> f64 {
    ratio(cos(angle), sin(angle))
}

/// Divides, and adds zero to turn -0 into 0.
fn ratio(dividend: f64, divisor: f64) -> f64 {
    dividend / divisor + 0.0
}

/// The direction of an angle on the unit circle. Deriving it involves no rounding.
struct Direction {
    /// The angle to the horizontal axis, from 0 to 90.
    elevation: f64,
    is_left: bool,
    is_down: bool,
}

impl Direction {
    fn of(angle: f64) -> Self {
        let turn = angle.abs() % 360.0;
        let from_right = turn.min(360.0 - turn);
        Self {
            elevation: from_right.min(180.0 - from_right),
            is_left: from_right > 90.0,
            is_down: (turn > 180.0) != angle.is_sign_negative(),
        }
    }
}

/// Returns the sine of an angle from 0 to 90. `complement` is the rest to 90, which the caller may know more precisely.
///
/// Up to 30 degrees, the sine is scaled to be 0.5 at 30. Above, its distance from 1 is scaled in the same way.
fn acute_sin(angle: f64, complement: f64) -> f64 {
    let sine = |degrees: f64| degrees.to_radians().sin();
    let versine = |degrees: f64| 1.0 - degrees.to_radians().cos();
    if angle <= 30.0 {
        sine(angle) / sine(30.0) * 0.5
    } else {
        1.0 - versine(complement) / versine(60.0) * 0.5
    }
}

/// Returns the arcsine of a value from -1 to 1. Beyond ±0.5, it is the complement of the arccosine.
pub(super) fn asin(value: f64) -> f64 {
    if value.abs() > 0.5 {
        (90.0 - acos(value.abs())).copysign(value)
    } else {
        value.asin() / 0.5_f64.asin() * 30.0
    }
}

/// Returns the arccosine of a value from -1 to 1. Up to 0.5, it is the complement of the arcsine.
pub(super) fn acos(value: f64) -> f64 {
    if value > 0.5 { value.acos() / 0.5_f64.acos() * 60.0 } else { 90.0 - asin(value) }
}

/// Returns the arctangent, which is exactly 45 for 1.
pub(super) fn atan(value: f64) -> f64 {
    value.atan() / 1.0_f64.atan() * 45.0
}

/// Returns the angle of the point `(x, y)`, from -180 to 180. It is exact on the axes and the diagonals.
pub(super) fn atan2(y: f64, x: f64) -> f64 {
    y.atan2(x) / 1.0_f64.atan() * 45.0
}
