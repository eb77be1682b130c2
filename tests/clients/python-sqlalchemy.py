# pip: sqlalchemy==2.1.11 psycopg==3.3.11 psycopg-binary==3.3.11
"""SQLAlchemy's mapper, which locks optimistically: `revision` is the version counter of each mapped class."""
import datetime as dt
import os
import uuid

import sqlalchemy as sa
from sqlalchemy.dialects.postgresql import insert
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column, relationship, selectinload
from sqlalchemy.orm.exc import StaleDataError

engine = sa.create_engine(os.environ["DATABASE_URL"])


class Base(DeclarativeBase):
    revision: Mapped[int] = mapped_column(sa.BigInteger)
    __mapper_args__ = {"version_id_col": revision}


class Airport(Base):
    __tablename__ = "airports"
    code: Mapped[str] = mapped_column(primary_key=True)
    minimum_ground_time: Mapped[dt.timedelta] = mapped_column(default=dt.timedelta())


class Rotation(Base):
    __tablename__ = "rotations"
    id: Mapped[uuid.UUID] = mapped_column(primary_key=True, default=uuid.uuid4)
    name: Mapped[str | None]
    legs: Mapped[list["Leg"]] = relationship(order_by="Leg.departure_time", back_populates="rotation")


class Leg(Base):
    __tablename__ = "legs"
    id: Mapped[uuid.UUID] = mapped_column(primary_key=True, default=uuid.uuid4)
    rotation_id: Mapped[uuid.UUID | None] = mapped_column(sa.ForeignKey("rotations.id"))
    carrier: Mapped[str] = mapped_column(default="LH")
    flight_number: Mapped[int]
    day_of_origin: Mapped[dt.date]
    departure_airport: Mapped[str]
    arrival_airport: Mapped[str]
    departure_time: Mapped[dt.datetime] = mapped_column(sa.DateTime(timezone=True))
    arrival_time: Mapped[dt.datetime] = mapped_column(sa.DateTime(timezone=True))
    rotation: Mapped[Rotation | None] = relationship(back_populates="legs")


def leg(number: int, route: str) -> Leg:
    departure = dt.datetime(2026, 7, number, 8, 25, tzinfo=dt.timezone.utc)
    return Leg(flight_number=400 + number, day_of_origin=departure.date(), departure_airport=route[:3],
               arrival_airport=route[3:], departure_time=departure, arrival_time=departure + dt.timedelta(hours=8))


with Session(engine) as session, session.begin():
    session.add_all([Airport(code="FRA", minimum_ground_time=dt.timedelta(minutes=45)), Airport(code="JFK")])
    session.add(Rotation(name="New York 1", legs=[leg(1, "FRAJFK"), leg(2, "JFKFRA"), leg(3, "FRAJFK")]))
with Session(engine) as session:
    rotation = session.scalars(sa.select(Rotation).options(selectinload(Rotation.legs))).one()
    print(rotation.name, rotation.revision, [(it.flight_number, it.revision) for it in rotation.legs])
    print(rotation.legs[0].departure_time, rotation.legs[0].day_of_origin)
    rotation.name = "New York 2"
    for each in rotation.legs:
        each.arrival_time += dt.timedelta(minutes=10)
    rotation.legs[2].rotation = None
    session.commit()
    print(rotation.name, rotation.revision, [(it.flight_number, it.revision) for it in rotation.legs])

    # Two people edit one rotation: whoever comes second is told.
    with Session(engine) as other, other.begin():
        other.get(Rotation, rotation.id).name = "Boston 1"
    rotation.name = "Chicago 1"
    try:
        session.commit()
    except StaleDataError as error:
        print(type(error).__name__, error)
        session.rollback()
    print(rotation.name, rotation.revision)

    upsert = insert(Airport).values(code="JFK", minimum_ground_time=dt.timedelta(hours=2), revision=1)
    given = {"minimum_ground_time": upsert.excluded.minimum_ground_time}
    session.execute(upsert.on_conflict_do_update(index_elements=["code"], set_=given))
    jfk = session.get(Airport, "JFK", with_for_update=True)
    print(jfk.minimum_ground_time, jfk.revision)
    session.add(Airport(code="FRA"))
    try:
        session.flush()
    except sa.exc.IntegrityError as error:
        print(type(error).__name__, error.orig.sqlstate)
    session.rollback()
    # The ORM sends these rows as one INSERT, and sorts the returned rows.
    bulk = sa.insert(Rotation).returning(Rotation.name, sort_by_parameter_order=True)
    print(session.scalars(bulk, [{"name": "Tokyo 1"}, {"name": "Delhi 1"}]).all())
    query = sa.select(Leg.departure_airport, sa.func.count()).join(Leg.rotation).group_by(Leg.departure_airport)
    print(session.execute(query.order_by("departure_airport")).all())

inspector = sa.inspect(engine)
for column in inspector.get_columns("airplanes"):
    print(column["name"], column["type"], column["nullable"], column["default"])
print(inspector.get_pk_constraint("airplanes"), inspector.get_foreign_keys("airplanes"), inspector.get_indexes("airplanes"))
metadata = sa.MetaData()
metadata.reflect(engine, views=True)
print([(column.name, str(column.type)) for column in metadata.tables["legs"].columns])
print(inspector.has_table("legs"), inspector.has_schema("public"), inspector.get_table_options("legs"))
with Session(engine) as session, session.begin():
    for each in session.scalars(sa.select(Leg)):
        session.delete(each)
    session.delete(session.scalars(sa.select(Rotation)).one())
    print(session.execute(sa.delete(Airport)).rowcount)
