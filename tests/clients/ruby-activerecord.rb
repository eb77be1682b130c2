# debian: ruby-activerecord ruby-pg
# Active Record as a Rails application uses it: models that lock optimistically, associations, scopes, upserts.
require 'active_record'

ActiveRecord::Base.establish_connection(ENV.fetch('DATABASE_URL'))
ActiveRecord.default_timezone = :utc

class Airport < ActiveRecord::Base
  self.locking_column = 'revision'
  attribute :minimum_ground_time, :interval
end

class Rotation < ActiveRecord::Base
  self.locking_column = 'revision'
  # The column `legs` counts them, so the association has another name.
  has_many :flown_legs, -> { order(:departure_time) }, class_name: 'Leg', dependent: :nullify
  validates :name, presence: true
end

class Leg < ActiveRecord::Base
  self.locking_column = 'revision'
  belongs_to :rotation, optional: true
  scope :departing, ->(airport) { where(departure_airport: airport) }
end

def leg(day, rotation = nil)
  departure = Time.utc(2026, 7, day, 8, 25)
  { rotation: rotation, carrier: 'LH', flight_number: 400 + day, day_of_origin: departure.to_date,
    departure_airport: 'FRA', arrival_airport: 'JFK', departure_time: departure, arrival_time: departure + 8.hours }
end

p Airport.insert_all([{ code: 'FRA', minimum_ground_time: 45.minutes }, { code: 'JFK', minimum_ground_time: 2.hours }]).rows
rotation = Rotation.create!(name: 'New York 1')
Leg.create!([leg(1, rotation), leg(2, rotation), leg(3), leg(4)])
p Airport.find('FRA').minimum_ground_time, Airport.new.minimum_ground_time, rotation.revision, Rotation.new.valid?

first = Leg.departing('FRA').includes(:rotation).find_by!(flight_number: 401)
p first.rotation.name, first.departure_time, first.day_of_origin, first.suffix, first.aircraft_type
first.update!(aircraft_type: '359', arrival_time: first.arrival_time + 10.minutes)
first.update!(arrival_airport: 'EWR')
p first.revision, first.reload.revision
stale = Leg.find(first.id)
first.update!(arrival_airport: 'JFK')
begin
  stale.update!(arrival_airport: 'BOS')
rescue ActiveRecord::StaleObjectError => e
  puts e.message
end
open_legs = Leg.where(rotation: nil, departure_time: Time.utc(2026, 7, 4)..)
p open_legs.update_all("flight_number = flight_number + 100, aircraft_type = '320'")
named = Leg.joins(:rotation).where(rotations: { name: ['New York 1', nil] })
p named.order(:flight_number).pluck(:flight_number, :departure_time)
p Leg.group(:aircraft_type).order(:aircraft_type).count, Leg.where.not(aircraft_type: nil).maximum(:flight_number)
p Leg.find_each(batch_size: 2).count, rotation.flown_legs.exists?(flight_number: 402)
p rotation.flown_legs.map(&:flight_number)

begin
  Leg.transaction do
    rotation.lock!
    p Leg.delete_all, Leg.count
    Airport.create!(code: 'FRA')
  end
rescue ActiveRecord::RecordNotUnique => e
  p e.class, e.cause.result.error_field(PG::Result::PG_DIAG_SQLSTATE)
end
Leg.transaction do
  Leg.transaction(requires_new: true) do
    rotation.update!(name: 'Boston 1')
    raise ActiveRecord::Rollback
  end
  p rotation.reload.name, Leg.count
end

connection = ActiveRecord::Base.lease_connection
p (connection.tables & %w[airplanes airports legs rotations]).sort
# Only Rotabase reports `version` as a generated column, with an expression.
Leg.columns.each { |it| p [it.name, it.sql_type, it.type, it.null, it.default, (it.default_function unless it.virtual?)] }
connection.indexes('legs').each { |it| p [it.name, it.columns, it.unique] }
connection.foreign_keys('legs').each { |it| p [it.name, it.column, it.to_table, it.on_delete] }
rotation.destroy!
p Leg.where(rotation: nil).count, Leg.delete_all, Airport.destroy_all.size
