"""Eight SQLAlchemy sessions each list a day's legs, and then edit one. None retries a serialization failure."""

import asyncio
import datetime
import sys
import uuid
from collections.abc import Awaitable, Callable

import sqlalchemy as sa
from sqlalchemy.ext.asyncio import AsyncEngine, AsyncSession, create_async_engine
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column
from sqlalchemy.orm.exc import StaleDataError

CLIENTS = 8
ROUNDS = 5
DAY = datetime.date(2026, 3, 1)
MINUTE = datetime.timedelta(minutes=1)


class Base(DeclarativeBase):
    pass


class Leg(Base):
    __tablename__ = "legs"
    id: Mapped[uuid.UUID] = mapped_column(primary_key=True)
    flight_number: Mapped[int]
    day_of_origin: Mapped[datetime.date]
    arrival_time: Mapped[datetime.datetime] = mapped_column(sa.DateTime(timezone=True))


class VersionedLeg(Base):
    __tablename__ = "legs"
    metadata = sa.MetaData()
    id: Mapped[uuid.UUID] = mapped_column(primary_key=True)
    flight_number: Mapped[int]
    arrival_time: Mapped[datetime.datetime] = mapped_column(sa.DateTime(timezone=True))
    revision: Mapped[int] = mapped_column(sa.BigInteger)
    __mapper_args__ = {"version_id_col": revision}  # noqa: RUF012 (SQLAlchemy only reads it)


Edit = Callable[[AsyncSession, int], Awaitable[None]]


async def own_leg(session: AsyncSession, client: int) -> None:
    leg = await session.scalar(sa.select(Leg).where(Leg.flight_number == client))
    leg.arrival_time += MINUTE


async def relative(session: AsyncSession, _client: int) -> None:
    await session.execute(sa.update(Leg).where(Leg.flight_number == 1).values(arrival_time=Leg.arrival_time + MINUTE))


async def locked(session: AsyncSession, _client: int) -> None:
    query = sa.select(Leg).where(Leg.flight_number == 1).with_for_update()
    leg = await session.scalar(query.execution_options(populate_existing=True))
    leg.arrival_time += MINUTE


async def versioned(session: AsyncSession, _client: int) -> None:
    leg = await session.scalar(sa.select(VersionedLeg).where(VersionedLeg.flight_number == 1))
    leg.arrival_time += MINUTE


async def repeat(engine: AsyncEngine, edit: Edit, client: int) -> int:
    """Returns the number of stored edits."""
    stored = 0
    for _ in range(ROUNDS):
        try:
            async with AsyncSession(engine) as session, session.begin():
                rows = await session.execute(sa.select(Leg).where(Leg.day_of_origin == DAY))
                assert len(rows.all()) == CLIENTS
                await asyncio.sleep(0.02)
                await edit(session, client)
            stored += 1
        except StaleDataError:
            # The UPDATE found another revision, and changed no row.
            assert edit is versioned
    return stored


async def total_delay(engine: AsyncEngine) -> datetime.timedelta:
    async with engine.connect() as connection:
        return await connection.scalar(sa.text("SELECT sum(arrival_time - departure_time) FROM legs"))


async def main() -> None:
    engine = create_async_engine(f"postgresql+asyncpg://rotabase@127.0.0.1:{sys.argv[1]}/rotabase", pool_size=CLIENTS)
    for edit in (own_leg, relative, locked, versioned):
        before = await total_delay(engine)
        stored = sum(await asyncio.gather(*(repeat(engine, edit, client) for client in range(1, CLIENTS + 1))))
        assert stored >= ROUNDS, (edit.__name__, stored)
        assert await total_delay(engine) - before == stored * MINUTE, edit.__name__
    await engine.dispose()


asyncio.run(main())
