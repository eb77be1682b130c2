"""Eight SQLAlchemy sessions each list a day's legs, and then edit one that no other session edits."""

import asyncio
import datetime
import sys

import sqlalchemy as sa
from sqlalchemy.dialects.postgresql import UUID
from sqlalchemy.ext.asyncio import AsyncEngine, AsyncSession, create_async_engine
from sqlalchemy.orm import declarative_base

CLIENTS = 8
ROUNDS = 5
DAY = datetime.date(2026, 3, 1)


class Leg(declarative_base()):
    __tablename__ = "legs"
    id = sa.Column(UUID(as_uuid=True), primary_key=True)
    flight_number = sa.Column(sa.Integer)
    day_of_origin = sa.Column(sa.Date)
    arrival_time = sa.Column(sa.DateTime(timezone=True))


async def edit(engine: AsyncEngine, listed: tuple[object, ...], flight: int) -> None:
    for _ in range(ROUNDS):
        async with AsyncSession(engine) as session, session.begin():
            rows = await session.execute(sa.select(*listed).where(Leg.day_of_origin == DAY))
            assert len(rows.all()) == CLIENTS
            await asyncio.sleep(0.02)
            leg = await session.scalar(sa.select(Leg).where(Leg.flight_number == flight))
            leg.arrival_time += datetime.timedelta(minutes=1)


async def run(role: str, listed: tuple[object, ...]) -> None:
    engine = create_async_engine(f"postgresql+asyncpg://{role}@127.0.0.1:{sys.argv[1]}/rotabase", pool_size=CLIENTS)
    await asyncio.gather(*(edit(engine, listed, flight) for flight in range(1, CLIENTS + 1)))
    await engine.dispose()


# The default setting suffices if the list omits the edited column. The role "application" has validate_reads off.
asyncio.run(run("rotabase", (Leg.id, Leg.flight_number)))
asyncio.run(run("application", (Leg,)))
