/* rows_of_0_3_0.h - rows that esi_row_encode() of Engset 0.3.0 has written for the cart of row_arrays.c. Its first
 * state is {.count = 1, .items = {{red, 7}}, .shelves[0].tags = {red}}. */
#ifndef TESTS_ENTITY_ROWS_OF_0_3_0_H
#define TESTS_ENTITY_ROWS_OF_0_3_0_H

/* The cart, written by 0.3.0 alone. */
static const char of_its_own[] =
    "\203h\3a\1a\1t\0\0\0\3w\5counta\1w\5itemsl\0\0\0\3h\2w\3reda\7w\11undefinedw\11undefinedjw\7shelvesl"
    "\0\0\0\1t\0\0\0\1w\4tagsl\0\0\0\2w\3redw\11undefinedjj";

/* 0.3.0 has loaded the row of a later version, and encoded it again. */
static const char after_a_read[] =
    "\203h\3a\1a\1t\0\0\0\4w\5counta\1w\5itemsl\0\0\0\3h\2w\3reda\7w\11undefinedw\11undefinedjw\7shelvesl"
    "\0\0\0\1t\0\0\0\1w\4tagsl\0\0\0\2w\3redw\11undefinedjjm\0\0\0\5zerosh\2t\0\0\0\2l\0\0\0\1w\5itemsjm"
    "\0\0\0\1\6l\0\0\0\3w\7shelvesa\0w\4tagsjm\0\0\0\1\2m\0\0\0\10w\221j\330\202\173\33\46";

/* The same, after items[count++] = undefined. */
static const char after_adding_undefined[] =
    "\203h\3a\1a\1t\0\0\0\4w\5counta\2w\5itemsl\0\0\0\3h\2w\3reda\7w\11undefinedw\11undefinedjw\7shelvesl"
    "\0\0\0\1t\0\0\0\1w\4tagsl\0\0\0\2w\3redw\11undefinedjjm\0\0\0\5zerosh\2t\0\0\0\2l\0\0\0\1w\5itemsjm"
    "\0\0\0\1\6l\0\0\0\3w\7shelvesa\0w\4tagsjm\0\0\0\1\2m\0\0\0\10w\221j\330\202\173\33\46";

/* The same, after it has moved items[0] to items[1], cleared items[0] and tags[0], and set tags[1] to green. */
static const char after_moving_elements[] =
    "\203h\3a\1a\1t\0\0\0\4w\5counta\1w\5itemsl\0\0\0\3w\11undefinedh\2w\3reda\7w\11undefinedjw\7shelvesl"
    "\0\0\0\1t\0\0\0\1w\4tagsl\0\0\0\2w\11undefinedw\5greenjjm\0\0\0\5zerosh\2t\0\0\0\2l\0\0\0\1w\5itemsj"
    "m\0\0\0\1\6l\0\0\0\3w\7shelvesa\0w\4tagsjm\0\0\0\1\2m\0\0\0\10w\221j\330\202\173\33\46";

#endif
