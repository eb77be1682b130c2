# pip: django==6.1.4 psycopg==3.3.11 psycopg-binary==3.3.11
"""Django's mapper over unmanaged models: managers, whole rows, relations, transactions, bulk writes, inspectdb."""
import datetime as dt
import io
import os
import re
import uuid

import django
from django.conf import settings
from django.core.management import call_command
from django.db import IntegrityError, connection, models, transaction
from django.db.models import Count, F, Min
from django.db.models.functions import TruncDay

database = {"ENGINE": "django.db.backends.postgresql", "HOST": os.environ["PGHOST"], "PORT": os.environ["PGPORT"],
            "USER": os.environ["PGUSER"], "NAME": os.environ["PGDATABASE"]}
settings.configure(USE_TZ=True, INSTALLED_APPS=["__main__"], DATABASES={"default": database})
django.setup()


class Airport(models.Model):
    code = models.TextField(primary_key=True)
    minimum_ground_time = models.DurationField(default=dt.timedelta())

    class Meta:
        managed, db_table = False, "airports"


class Rotation(models.Model):
    id = models.UUIDField(primary_key=True, default=uuid.uuid4)
    name = models.TextField(null=True)
    revision = models.BigIntegerField(default=1)

    class Meta:
        managed, db_table = False, "rotations"


class Leg(models.Model):
    id = models.UUIDField(primary_key=True, default=uuid.uuid4)
    rotation = models.ForeignKey(Rotation, models.SET_NULL, null=True, related_name="legs")
    carrier = models.TextField()
    flight_number = models.IntegerField()
    suffix = models.TextField(default="")
    day_of_origin = models.DateField()
    departure_airport = models.TextField()
    arrival_airport = models.TextField()
    departure_time = models.DateTimeField()
    arrival_time = models.DateTimeField()
    aircraft_type = models.TextField(null=True)

    class Meta:
        managed, db_table = False, "legs"


def leg(number: int, rotation: "Rotation | None", route: str) -> Leg:
    departure = dt.datetime(2026, 7, number, 8, 25, tzinfo=dt.timezone.utc)
    return Leg(rotation=rotation, carrier="LH", flight_number=400 + number, day_of_origin=departure.date(),
               departure_airport=route[:3], arrival_airport=route[3:], departure_time=departure,
               arrival_time=departure + dt.timedelta(hours=8))


Airport.objects.bulk_create([Airport(code="FRA"), Airport(code="JFK")])
print(Airport.objects.update_or_create(code="JFK", defaults={"minimum_ground_time": dt.timedelta(hours=2)})[1])
print(Airport.objects.get_or_create(code="MUC")[1], list(Airport.objects.order_by("code").values_list()))
rotation = Rotation.objects.create(name="New York 1")
Leg.objects.bulk_create([leg(1, rotation, "FRAJFK"), leg(2, rotation, "JFKFRA"), leg(3, None, "FRAJFK"),
                         leg(4, None, "FRAMUC")])

first = Leg.objects.select_related("rotation").get(flight_number=401)
assert first.rotation is not None
print(first.rotation.name, first.departure_time, first.day_of_origin, repr(first.suffix), first.aircraft_type)
first.aircraft_type = "359"
first.save()  # the whole row
first.departure_time += dt.timedelta(minutes=5)
first.save()
print(Leg.objects.filter(flight_number__lte=402).update(arrival_time=F("arrival_time") + dt.timedelta(minutes=10)))
others = list(Leg.objects.filter(rotation=None, departure_airport__in=["FRA"]).order_by("flight_number"))
for other in others:
    other.rotation, other.suffix = rotation, "A"
Leg.objects.bulk_update(others, ["rotation", "suffix"])
days = Leg.objects.annotate(day=TruncDay("departure_time")).values("day")
for day in days.annotate(legs=Count("*"), first=Min("departure_time")).order_by("day"):
    print(day["day"].date(), day["legs"], day["first"].time())
to_jfk = Count("legs", filter=models.Q(legs__arrival_airport__iexact="jfk"))
print(list(Rotation.objects.annotate(to_jfk=to_jfk).values_list("name", "to_jfk")))
print([it.flight_number for it in Leg.objects.exclude(suffix="").order_by("-departure_time").iterator(chunk_size=1)])

try:
    with transaction.atomic():
        Leg.objects.select_for_update().filter(rotation=rotation).delete()
        print(Leg.objects.count(), Leg.objects.exists())
        Airport.objects.create(code="FRA")
except IntegrityError as error:
    print(type(error).__name__, getattr(error.__cause__, "sqlstate"))
with transaction.atomic():
    try:
        with transaction.atomic():
            Rotation.objects.filter(pk=rotation.pk).update(name=None)
            raise ValueError("a savepoint is left")
    except ValueError:
        print(Rotation.objects.get(pk=rotation.pk).name)

inspected = io.StringIO()
call_command("inspectdb", "airplanes", "legs", stdout=inspected)
# Only Rotabase's tables have comments.
print(re.sub(r"(, )?db_comment=.*(?=\))|.*db_table_comment.*\n", "", inspected.getvalue()), end="")
print(rotation.delete(), Leg.objects.filter(rotation=None).count())
print(Leg.objects.all().delete(), Airport.objects.all().delete())
connection.close()
