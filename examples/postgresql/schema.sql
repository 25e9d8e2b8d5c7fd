CREATE TABLE lists (key int PRIMARY KEY, elements int[] NOT NULL);
CREATE TABLE elements (element int NOT NULL);
CREATE TABLE numbers (key bigint NOT NULL, number int NOT NULL);
CREATE INDEX ON numbers (key, number);
