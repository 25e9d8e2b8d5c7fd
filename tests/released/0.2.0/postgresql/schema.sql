CREATE SCHEMA assay;
CREATE TABLE assay.lists (key int PRIMARY KEY, elements int[] NOT NULL);
CREATE TABLE assay.elements (element int PRIMARY KEY);
CREATE TABLE assay.numbers (key bigint NOT NULL, number int NOT NULL);
CREATE INDEX ON assay.numbers (key, number);
