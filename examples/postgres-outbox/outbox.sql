CREATE TABLE outbox (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), position bigserial,
  queue text NOT NULL, job jsonb NOT NULL, error text);
CREATE INDEX ON outbox (queue, position) WHERE error IS NULL;
CREATE RULE wake AS ON INSERT TO outbox DO ALSO NOTIFY outbox;
