# pip: peewee==4.5.6 psycopg==3.3.11 psycopg-binary==3.3.11
"""Peewee: small models, foreign keys, upserts, nested transactions, and models made from the database."""
import datetime as dt
import os
import uuid

import peewee as pw
from playhouse.db_url import connect
from playhouse.reflection import Introspector

database: pw.PostgresqlDatabase = connect(os.environ["DATABASE_URL"])


class Base(pw.Model):
    class Meta:
        database = database


class Airport(Base):
    code = pw.TextField(primary_key=True)
    revision = pw.BigIntegerField(default=1)

    class Meta:
        table_name = "airports"


class Rotation(Base):
    id = pw.UUIDField(primary_key=True, default=uuid.uuid4)
    name = pw.TextField(null=True)

    class Meta:
        table_name = "rotations"


class Leg(Base):
    id = pw.UUIDField(primary_key=True, default=uuid.uuid4)
    rotation = pw.ForeignKeyField(Rotation, backref="flown", null=True)
    carrier = pw.TextField(default="LH")
    flight_number = pw.IntegerField()
    day_of_origin = pw.DateField()
    departure_airport = pw.TextField()
    arrival_airport = pw.TextField()
    departure_time = pw.DateTimeField()
    arrival_time = pw.DateTimeField()

    class Meta:
        table_name = "legs"


def leg(number: int, rotation: "Rotation | None") -> "dict[str, object]":
    departure = dt.datetime(2026, 7, number, 8, 25, tzinfo=dt.timezone.utc)
    return {"rotation": rotation, "flight_number": 400 + number, "day_of_origin": departure.date(),
            "departure_airport": "FRA", "arrival_airport": "JFK", "departure_time": departure,
            "arrival_time": departure + dt.timedelta(hours=8)}


database.connect()
rotation = Rotation.create(name="New York 1")
Airport.insert_many([{"code": "FRA"}, {"code": "JFK"}]).execute()
print(Airport.insert(code="FRA").on_conflict_ignore().execute(), Airport.select().count())
with database.atomic():
    for batch in pw.chunked([leg(number, rotation if number < 4 else None) for number in range(1, 8)], 3):
        Leg.insert_many(batch).execute()
first = Leg.select(Leg, Rotation).join(Rotation).where(Leg.flight_number == 401).get()
print(first.rotation.name, first.departure_time, first.day_of_origin)
first.arrival_airport = "EWR"
print(first.save(), [it.flight_number for it in rotation.flown.order_by(Leg.departure_time.desc())])
open_legs = Leg.rotation.is_null() & Leg.departure_time.between("2026-07-05", "2026-07-07")
print(Leg.update(flight_number=Leg.flight_number + 100).where(open_legs).execute())
query = Leg.select(Leg.arrival_airport, pw.fn.COUNT(Leg.id).alias("legs"), pw.fn.MAX(Leg.flight_number))
query = query.group_by(Leg.arrival_airport).having(pw.fn.COUNT(Leg.id) > 0)
print(list(query.order_by(pw.SQL("legs")).tuples()))
query = Leg.select(Leg.departure_time.hour, Leg.day_of_origin.day).order_by(Leg.flight_number)
print(list(query.where(Leg.flight_number.in_([401, 402]) & Leg.carrier.contains("h")).tuples()))

with database.atomic() as outer:
    Leg.delete().execute()
    try:
        with database.atomic():
            Airport.create(code="FRA")
    except pw.IntegrityError as error:
        print(type(error).__name__, error.orig.sqlstate)
    outer.rollback()
print(Leg.select().count(), Rotation.get_or_none(name="none"))

models = Introspector.from_database(database).generate_models(table_names=["legs", "airplanes", "rotations"])
for name, model in sorted(models.items()):
    print(name, [(field.name, type(field).__name__, field.null) for field in model._meta.sorted_fields])
print(database.get_indexes("legs")[0], database.get_foreign_keys("airplanes"), database.get_primary_keys("airplanes"))
print(rotation.delete_instance(recursive=True), Leg.delete().execute(), Airport.delete().execute())
database.close()
