// debian: libpostgresql-jdbc-java default-jdk-headless
// JDBC as Hibernate and SQL editors use it: batches, generated keys, binary results, COPY, and the catalog's metadata.
import java.io.StringReader;
import java.sql.*;
import java.time.LocalDate;
import java.time.OffsetDateTime;
import java.util.StringJoiner;
import java.util.UUID;
import org.postgresql.PGConnection;

public class Client {
    static final UUID ROTATION = UUID.fromString("0192a000-0000-7000-8000-000000000001");

    public static void main(String[] arguments) throws Exception {
        String url = "jdbc:postgresql://127.0.0.1:" + System.getenv("PGPORT") + "/rotabase?user=rotabase";
        try (Connection connection = DriverManager.getConnection(url + "&reWriteBatchedInserts=true");
                Statement statement = connection.createStatement()) {
            connection.setAutoCommit(false);
            insert(connection);
            connection.commit();

            select(connection);
            rollBackToSavepoint(connection, statement);
            describe(connection.getMetaData());

            for (String table : new String[] {"legs", "rotations", "airports"}) {
                System.out.println(statement.executeUpdate("DELETE FROM " + table));
            }
            connection.commit();
        }
    }

    static void insert(Connection connection) throws Exception {
        var copy = connection.unwrap(PGConnection.class).getCopyAPI();
        System.out.println(copy.copyIn("COPY airports (code) FROM STDIN", new StringReader("FRA\nJFK\n")));

        String rotation = "INSERT INTO rotations (id, name) VALUES (?, 'New York 1')";
        try (PreparedStatement insert = connection.prepareStatement(rotation, new String[] {"id", "revision"})) {
            insert.setObject(1, ROTATION);
            insert.executeUpdate();
            print(insert.getGeneratedKeys(), "id", "revision");
        }

        try (PreparedStatement insert = connection.prepareStatement("""
                INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport,
                    arrival_airport, departure_time, arrival_time) VALUES (?, 'LH', ?, ?, 'FRA', 'JFK', ?, ?)""")) {
            for (int day = 1; day <= 7; day++) {
                OffsetDateTime departure = OffsetDateTime.parse("2026-07-0" + day + "T08:25:00Z");
                insert.setObject(1, day < 4 ? ROTATION : null);
                insert.setInt(2, 400 + day);
                insert.setObject(3, departure.toLocalDate());
                insert.setObject(4, departure);
                insert.setObject(5, departure.plusHours(8));
                insert.addBatch();
            }
            System.out.println(insert.executeBatch().length);
        }
    }

    static void select(Connection connection) throws SQLException {
        try (PreparedStatement select = connection.prepareStatement("""
                SELECT flight_number, rotation_id, departure_time, arrival_time - departure_time AS block FROM legs
                WHERE day_of_origin = ? AND departure_airport = ANY(?)""")) {
            // From the fifth execution on, the driver names the statement and asks for binary results.
            for (int day = 1; day <= 7; day++) {
                select.setObject(1, LocalDate.of(2026, 7, day));
                select.setArray(2, connection.createArrayOf("text", new String[] {"FRA", "MUC"}));
                print(select.executeQuery(), "flight_number", "rotation_id", "departure_time", "block");
            }

            ResultSetMetaData columns = select.getMetaData();
            for (int column = 1; column <= columns.getColumnCount(); column++) {
                System.out.println(columns.getTableName(column) + "|" + columns.getColumnTypeName(column) + "|"
                    + columns.isNullable(column) + "|" + columns.isAutoIncrement(column));
            }
        }
    }

    static void rollBackToSavepoint(Connection connection, Statement statement) throws SQLException {
        Savepoint savepoint = connection.setSavepoint();
        try {
            System.out.println(statement.executeUpdate("DELETE FROM legs"));
            statement.executeUpdate("INSERT INTO airports (code) VALUES ('FRA')");
        } catch (SQLException error) {
            System.out.println(error.getSQLState());
            connection.rollback(savepoint);
        }
        statement.setFetchSize(3);
        print(statement.executeQuery("SELECT flight_number FROM legs ORDER BY 1"), "flight_number");
    }

    static void describe(DatabaseMetaData data) throws SQLException {
        String catalog = data.getConnection().getCatalog();
        System.out.println(data.getDefaultTransactionIsolation() + "|" + data.getMaxColumnNameLength());
        System.out.println(data.getSQLKeywords().contains("ilike"));
        print(data.getSchemas(catalog, "public"), "TABLE_SCHEM", "TABLE_CATALOG");
        print(data.getTables(catalog, "public", "a%", new String[] {"TABLE"}), "TABLE_CAT", "TABLE_NAME");
        print(data.getColumns(catalog, "public", "legs", "%"), "COLUMN_NAME", "TYPE_NAME", "NULLABLE");
        print(data.getPrimaryKeys(catalog, "public", "legs"), "PK_NAME", "COLUMN_NAME");
        print(data.getBestRowIdentifier(catalog, "public", "legs", 0, false), "COLUMN_NAME", "TYPE_NAME");
        print(data.getImportedKeys(catalog, "public", "legs"), "FKCOLUMN_NAME", "PKTABLE_NAME", "DELETE_RULE");
        print(data.getIndexInfo(catalog, "public", "legs", false, true), "INDEX_NAME", "COLUMN_NAME", "ASC_OR_DESC");
        print(data.getTablePrivileges(catalog, "public", "airports"), "GRANTEE", "PRIVILEGE");
        print(data.getColumnPrivileges(catalog, "public", "airports", "code"), "GRANTEE", "PRIVILEGE");
        print(data.getFunctions(catalog, "pg_catalog", "initcap"), "FUNCTION_NAME", "FUNCTION_TYPE");
        print(data.getFunctionColumns(catalog, "pg_catalog", "initcap", "%"), "COLUMN_NAME", "TYPE_NAME");
        print(data.getProcedures(catalog, "pg_catalog", "%"), "PROCEDURE_NAME");
        print(data.getUDTs(catalog, "public", "%", new int[] {Types.DISTINCT}), "TYPE_NAME");
    }

    static void print(ResultSet rows, String... columns) throws SQLException {
        try (rows) {
            while (rows.next()) {
                StringJoiner line = new StringJoiner("|");
                for (String column : columns) {
                    line.add(rows.getString(column));
                }
                System.out.println(line);
            }
        }
    }
}
