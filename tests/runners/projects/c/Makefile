.PHONY: check
check: unit
	./unit

unit: unit.o calc.o
