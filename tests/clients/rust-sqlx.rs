// cargo: sqlx = { version = "0.9.1", default-features = false, features = ["chrono", "macros", "postgres", "runtime-tokio", "uuid"] }
// cargo: tokio = { version = "1", features = ["macros", "rt"] }
//! sqlx, whose `query!` asks the server for the types of each statement while the program is compiled.
use sqlx::postgres::types::PgInterval;
use sqlx::types::Uuid;
use sqlx::types::chrono::{DateTime, NaiveDate, Utc};
use sqlx::{AssertSqlSafe, PgPool};

struct Leg {
    flight_number: i32,
    day_of_origin: NaiveDate,
    departure_time: DateTime<Utc>,
    aircraft_type: Option<String>,
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
    let pool = PgPool::connect(&std::env::var("DATABASE_URL")?).await?;
    let time = PgInterval::try_from(std::time::Duration::from_secs(45 * 60))?;
    sqlx::query!(
        "INSERT INTO airports (code, minimum_ground_time) VALUES ($1, $2), ('JFK', '02:00')",
        "FRA",
        time
    )
    .execute(&pool)
    .await?;
    let id: Uuid = "0192a000-0000-7000-8000-000000000001".parse()?;
    let row = sqlx::query!(
        "INSERT INTO rotations (id, name) VALUES ($1, $2) RETURNING name, revision",
        id,
        "New York 1"
    );
    println!("{:?}", row.fetch_one(&pool).await?);

    let days = 1..=4;
    let departures: Vec<DateTime<Utc>> =
        days.map(|day| format!("2026-07-0{day}T08:25:00Z").parse()).collect::<Result<_, _>>()?;
    let inserted = sqlx::query_scalar!(
        "INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport,
            departure_time, arrival_time)
         SELECT $1, 'LH', 400 + day, departure::date, 'FRA', 'JFK', departure, departure + interval '8 hours'
         FROM unnest($2::timestamptz[]) WITH ORDINALITY AS flights (departure, day) RETURNING flight_number",
        id,
        &departures
    );
    println!("{:?}", inserted.fetch_all(&pool).await?);

    let legs = sqlx::query_as!(
        Leg,
        "SELECT flight_number, day_of_origin, departure_time, aircraft_type FROM legs
         WHERE rotation_id = $1 AND departure_time >= $2 AND flight_number = ANY($3) ORDER BY flight_number",
        id,
        departures[1],
        &[401, 402, 403]
    );
    for leg in legs.fetch_all(&pool).await? {
        println!(
            "{} {} {} {:?}",
            leg.flight_number, leg.day_of_origin, leg.departure_time, leg.aircraft_type
        );
    }
    let joined = sqlx::query!(
        "SELECT code, registration AS \"registration?\", count(*) AS n
         FROM airports LEFT JOIN airplanes ON registration = code GROUP BY 1, 2 ORDER BY 1"
    );
    for row in joined.fetch_all(&pool).await? {
        println!("{} {:?} {:?}", row.code, row.registration, row.n);
    }

    let mut transaction = pool.begin().await?;
    let changed =
        sqlx::query!("UPDATE legs SET aircraft_type = $1 WHERE rotation_id = $2", Some("359"), id);
    println!("{}", changed.execute(&mut *transaction).await?.rows_affected());
    let refused =
        sqlx::query!("INSERT INTO airports (code) VALUES ('FRA')").execute(&mut *transaction).await;
    let error = refused.expect_err("FRA is there");
    let error = error.as_database_error().expect("the server refused it");
    println!("{:?} {:?} {}", error.code(), error.constraint(), error.is_unique_violation());
    transaction.rollback().await?;
    println!(
        "{:?}",
        sqlx::query_scalar!("SELECT count(aircraft_type) FROM legs").fetch_one(&pool).await?
    );
    for table in ["legs", "rotations", "airports"] {
        println!(
            "{table} {}",
            sqlx::query(AssertSqlSafe(format!("DELETE FROM {table}"))).execute(&pool).await?.rows_affected()
        );
    }
    Ok(())
}
