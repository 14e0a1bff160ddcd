/* failing.c - stories that fail on purpose, for test_support.py. */
#include "bounds.h"
#include "expect.h"

STORY(number, "")
{
    EXPECT_INT(2, 2), EXPECT_INT(1 + 1, 3);
}

STORY(text, "")
{
    EXPECT_TEXT("a", "a"), EXPECT_TEXT(es_atom_text(go), "stop");
}

STORY(term, "")
{
    EXPECT_EQUAL(go, go), EXPECT_EQUAL(ES_TUPLE(go, 1), ES_LIST(2));
}

TEST(measurement)
{
    EXPECT_MEASURED(3, 3);
    EXPECT_MEASURED(2 + 2, 3);
}
