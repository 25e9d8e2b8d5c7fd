module model

go 1.19
