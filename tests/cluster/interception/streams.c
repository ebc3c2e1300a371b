/* Write numbers through a stream, read them back and print their sum. */
#include <stdio.h>
#include <stdlib.h>

int
main(void)
{
	FILE *f = fopen("c.txt", "w+");
	char line[32];
	long sum = 0;

	if (f == NULL)
		return 1;
	for (int i = 1; i <= 50000; i++)
		fprintf(f, "%d\n", i);
	rewind(f);
	while (fgets(line, sizeof(line), f) != NULL)
		sum += strtol(line, NULL, 10);
	printf("%ld\n", sum);
	return fclose(f) != 0;
}
