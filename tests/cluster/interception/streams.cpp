// Write numbers through a stream, read them back and print their sum.
#include <cstdio>
#include <fstream>

int
main()
{
	std::fstream f("cxx.txt", std::ios::in | std::ios::out | std::ios::trunc);
	long sum = 0;

	for (int i = 1; i <= 50000; i++)
		f << i << '\n';
	f.seekg(0);
	for (long number = 0; f >> number;)
		sum += number;
	std::printf("%ld\n", sum);
	return f.bad() ? 1 : 0;
}
