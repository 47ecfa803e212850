module quota

go 1.19
