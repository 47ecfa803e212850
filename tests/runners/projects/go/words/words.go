package words

func Greet(name string) string {
	return "hello, " + name
}
