CREATE TABLE lists (key int PRIMARY KEY, elements int[] NOT NULL);
CREATE TABLE elements (element int NOT NULL);
