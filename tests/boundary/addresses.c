/* addresses.c - proves that a library recognises the program's pointers to functions of libc. */
#include "boundary.h"
#include "library.h"

ES_COOPERATE;

SERIAL_STORY(a_library_recognises_a_pointer_that_code_takes)
{
    EXPECT(strcmp(library_name_of((void *)fread), "fread") == 0);
    EXPECT(strcmp(library_name_of((void *)fwrite), "fwrite") == 0);
    EXPECT(strcmp(library_name_of((void *)free), "free") == 0);
}

SERIAL_STORY(a_library_recognises_a_pointer_in_initialised_data)
{
    static void *volatile pointers[] = {(void *)fread, (void *)free};
    EXPECT(strcmp(library_name_of(pointers[0]), "fread") == 0);
    EXPECT(strcmp(library_name_of(pointers[1]), "free") == 0);
}

/* GNU ld gives this call and the address one slot. */
SERIAL_STORY(the_program_can_also_call_such_a_function)
{
    char source[] = "x", byte = 0;
    FILE *file = fmemopen(source, 1, "r");
    EXPECT(fread(&byte, 1, 1, file) == 1);
    EXPECT(byte == 'x');
    fclose(file);
}
