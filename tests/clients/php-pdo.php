<?php // conda: php=8.5.9
// PDO as a small web page uses it: prepared statements, objects, a transaction, copyFromArray, what columns are.
declare(strict_types=1);

$dsn = sprintf('pgsql:host=%s;port=%s;dbname=%s', getenv('PGHOST'), getenv('PGPORT'), getenv('PGDATABASE'));
$pdo = PDO::connect($dsn, getenv('PGUSER'), null, [PDO::ATTR_DEFAULT_FETCH_MODE => PDO::FETCH_ASSOC]);
const ROTATION = '0192a000-0000-7000-8000-000000000001';

final class Leg
{
    public int $flight_number;
    public string $departure_time;
    public ?string $rotation_id;
}

$airport = $pdo->prepare('INSERT INTO airports (code, minimum_ground_time) VALUES (:code, :time)');
foreach (['FRA' => '45 minutes', 'JFK' => '2 hours'] as $code => $time) {
    $airport->execute(['code' => $code, 'time' => $time]);
}
$rotation = $pdo->prepare('INSERT INTO rotations (id, name) VALUES (?, ?) RETURNING name, revision');
$rotation->execute([ROTATION, "It's \\1"]);
print_r($rotation->fetch());
$insert = $pdo->prepare('INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport,
    arrival_airport, departure_time, arrival_time) VALUES (?, ?, ?, ?, ?, ?, ?, ?)');
for ($day = 1; $day <= 4; $day++) {
    $departure = new DateTimeImmutable("2026-07-0$day 08:25", new DateTimeZone('UTC'));
    $insert->bindValue(1, $day < 3 ? ROTATION : null, $day < 3 ? PDO::PARAM_STR : PDO::PARAM_NULL);
    foreach (['LH', 400 + $day, $departure->format('Y-m-d'), 'FRA', 'JFK', $departure->format(DATE_ATOM),
              $departure->modify('+8 hours')->format(DATE_ATOM)] as $place => $value) {
        $insert->bindValue($place + 2, $value, is_int($value) ? PDO::PARAM_INT : PDO::PARAM_STR);
    }
    $insert->execute();
}
var_dump($pdo->copyFromArray('airplanes', ["D-AIZA\t320", "D-AIZB\t\\N"], "\t", '\\\\N', 'registration, aircraft_type'));
print_r($pdo->copyToArray('airplanes', "\t", '\\\\N', 'registration, aircraft_type'));

$legs = $pdo->prepare('SELECT flight_number, departure_time, rotation_id FROM legs
    WHERE departure_airport = ? AND flight_number > ? ORDER BY flight_number');
$legs->execute(['FRA', 401]);
foreach ($legs->fetchAll(PDO::FETCH_CLASS, Leg::class) as $leg) {
    var_dump($leg);
}
$kinds = $pdo->query("SELECT legs.*, true AS yes, 1.5 AS half, '\\x00ff'::bytea AS raw FROM legs ORDER BY id LIMIT 1");
for ($column = 0; $column < $kinds->columnCount(); $column++) {
    $meta = $kinds->getColumnMeta($column);
    echo $meta['name'], ' ', $meta['native_type'], ' ', $meta['table'] ?? '-', ' ', $meta['len'], "\n";
}
$row = $kinds->fetch();
var_dump($row['revision'], $row['aircraft_type'], $row['yes'], $row['half'], bin2hex(stream_get_contents($row['raw'])));

$pdo->beginTransaction();
echo $pdo->exec("UPDATE legs SET aircraft_type = '359' WHERE rotation_id IS NOT NULL"), " updated\n";
try {
    $airport->execute(['code' => 'FRA', 'time' => '0']);
} catch (PDOException $error) {
    echo $error->getCode(), ' ', $error->errorInfo[0], ' ', var_export($pdo->inTransaction(), true), "\n";
    $pdo->rollBack();
}
echo $pdo->query('SELECT count(aircraft_type) FROM legs')->fetchColumn(), "\n";
foreach (['legs', 'airplanes', 'rotations', 'airports'] as $table) {
    echo $pdo->exec("DELETE FROM $table"), " $table\n";
}
