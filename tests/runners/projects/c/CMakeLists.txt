cmake_minimum_required(VERSION 3.20)
project(calc C)

add_executable(unit unit.c calc.c)

enable_testing()
add_test(NAME adds_two_numbers COMMAND unit)
