/* tests/backtrace/line.c - line tables of DWARF 2 to 5, which the test writes byte by byte. */
#include "backtrace/line.h"

#include "case.h"
#include "backtrace/dwarf.h"
#include "base/alloc.h"

#define BYTES(string) ((struct esi_bytes){(const uint8_t *)(string), sizeof(string) - 1})

/* Instructions. A special opcode is 13 + (line step + 5) + 14 * address step. */
#define AT(high_byte) "\0\x09\x02\0" high_byte "\0\0\0\0\0\0"
#define ROW           "\x01"
#define PC(by)        "\x02" by
#define LINE(by)      "\x03" by
#define IN_FILE(n)    "\x04" n
#define END           "\0\x01\x01"

/* Before version 5: the directories, then each file with its directory, time and size. */
#define NAMES_4                    \
    BYTES("/x/one\0two\0..\0.\0\0" \
          "m.c\0\0\0\0"            \
          "n.c\0\1\x80\1\7"        \
          "o.c\0\2\0\0"            \
          "p.c\0\3\0\0"            \
          "q.c\0\4\0\0"            \
          "/x/y/r.c\0\1\0\0"       \
          "y/s.c\0\1\0\0"          \
          "\0")

static uint8_t section[2048];
static size_t used;
static struct esi_line_tables tables;
static struct esi_line_index line_index;

static void put(struct esi_bytes bytes)
{
    memcpy(section + used, bytes.data, bytes.size);
    used += bytes.size;
}

static void set_length(size_t at)
{
    uint32_t length = (uint32_t)(used - at - 4);
    memcpy(section + at, &length, 4);
}

static void add_unit(uint8_t version, uint8_t least_length, struct esi_bytes names, struct esi_bytes program)
{
    size_t unit_at = used;
    put((struct esi_bytes){(uint8_t[]){0, 0, 0, 0, version, 0, 8, 0}, version == 5 ? 8 : 6});
    size_t header_at = used;
    put((struct esi_bytes){(uint8_t[]){0, 0, 0, 0, least_length, 1}, version >= 4 ? 6 : 5});
    put(BYTES("\1\xfb\x0e\x0d"
              "\0\1\1\1\1\0\0\0\1\0\0\1"));
    put(names);
    set_length(header_at);
    put(program);
    set_length(unit_at);
    tables = (struct esi_line_tables){{section, used}, BYTES("-\0in_line_str\0"), BYTES("-\0in_str\0")};
    esi_free(line_index.sequences);
    assert_true(esi_line_index_build(&tables, &line_index));
}

static int forget(void **state)
{
    (void)state;
    esi_free(line_index.sequences);
    line_index = (struct esi_line_index){0};
    used = 0;
    return 0;
}

static const char *place_within(uint64_t address, size_t size)
{
    static char text[100];
    char file[64];
    int line;
    if (!esi_line_find(&tables, &line_index, address, file, size, &line))
        return "unknown";
    snprintf(text, sizeof text, "%s:%d", file, line);
    return text;
}

#define assert_place(address, expected) assert_string_equal(place_within((address), 64), (expected))

FIXTURE(NULL, forget)

TEST(test_before_version_5_a_file_has_the_last_part_of_its_directory)
{
    static const char *const places[] = {"m.c:1", "one/n.c:1", "two/o.c:1", "p.c:1",
                                         "q.c:1", "y/r.c:1",   "y/s.c:1",   "unknown"};
#define NEXT(n) IN_FILE(n) ROW PC("\1")
    for (uint8_t version = 2; version <= 4; version++) {
        forget(state);
        add_unit(version, 1, NAMES_4,
                 BYTES(AT("\1") ROW PC("\1") NEXT("\2") NEXT("\3") NEXT("\4") NEXT("\5") NEXT("\6") NEXT("\7")
                           NEXT("\x08") END));
        for (uint64_t i = 0; i < 8; i++)
            assert_place(0x100 + i, places[i]);
    }
}

TEST(test_in_version_5_each_form_of_a_number_or_a_string_is_read)
{
    /* Two directories. Then the formats of a file, and two files. */
#define NAMES_5(formats, zero, one) \
    BYTES("\1\1\x08\2"              \
          "zero\0one\0" formats "\2" zero one)
    const struct {
        struct esi_bytes names;
        const char *place;
    } rows[] = {
        {NAMES_5("\2\1\x08\2\x0b", "m\0\0", "n\0\1"), "one/n:1"},
        {NAMES_5("\2\1\x08\2\x0f", "m\0\x81\0", "n\0\0"), "zero/n:1"},
        {NAMES_5("\2\2\x05\1\x08", "\0\0m\0", "\1\0n\0"), "one/n:1"},
        {NAMES_5("\2\2\x06\1\x08", "\0\0\0\0m\0", "\1\0\0\0n\0"), "one/n:1"},
        {NAMES_5("\2\2\x07\1\x08", "\0\0\0\0\0\0\0\0m\0", "\1\0\0\0\0\0\0\0n\0"), "one/n:1"},
        {NAMES_5("\2\5\x1e\1\x08", "0123456789abcdefm\0", "0123456789abcdefn\0"), "zero/n:1"},
        {NAMES_5("\2\3\x09\1\x08", "\1xm\0", "\2xyn\0"), "zero/n:1"},
        {NAMES_5("\1\1\x1f", "\0\0\0\0", "\2\0\0\0"), "zero/in_line_str:1"},
        {NAMES_5("\1\1\x0e", "\0\0\0\0", "\2\0\0\0"), "zero/in_str:1"},
        {NAMES_5("\1\1\x0e", "\0\0\0\0", "\x7f\0\0\0"), "unknown"},
        {NAMES_5("\2\3\x7f\1\x08", "m\0", "n\0"), "unknown"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        forget(state);
        add_unit(5, 1, rows[i].names, BYTES(AT("\1") ROW PC("\1") END));
        assert_place(0x100, rows[i].place);
    }
}

TEST(test_each_instruction_moves_address_and_line_by_its_own_amount)
{
    /* An instruction of this machine has 4 bytes. */
    add_unit(4, 4, NAMES_4,
             BYTES(AT("\1") LINE("\xe3\0") ROW    /* 0x100: 100 */
                   "\x31"                         /* special: 0x108: 103 */
                   "\x1b"                         /* special: 0x10c: 98 */
                   "\x08" LINE("\x7f") ROW        /* 17 instructions on: 0x150: 97 */
                   "\x09\x10\x01" LINE("\1") ROW  /* 0x110 bytes on: 0x260: 98 */
                   "\x05\x81\x01\x06\x0a\0\2\4\1" /* column, marks, discriminator */
                   PC("\1") "\x0d"                /* the first special one: 0x264: 93 */
                   PC("\1") END));
    static const int rows[][2] = {{0x100, 100}, {0x108, 103}, {0x10c, 98}, {0x150, 97},
                                  {0x260, 98},  {0x264, 93},  {0x268, 0}};
    char expected[16];
    for (int i = 0; i < 6; i++) {
        snprintf(expected, sizeof expected, "m.c:%d", rows[i][1]);
        assert_place((uint64_t)rows[i][0], expected);
        assert_place((uint64_t)rows[i + 1][0] - 1, expected);
    }
    assert_place(0xff, "unknown");
    assert_place(0x268, "unknown");
}

TEST(test_sequences_are_found_in_any_order_and_each_begins_anew)
{
    add_unit(4, 1, NAMES_4,
             BYTES(AT("\5") IN_FILE("\3") LINE("\4") ROW PC("\1") END AT("\2") ROW PC("\x80\2") END AT("\0")
                       ROW PC("\x10") END));
    add_unit(6, 1, NAMES_4, BYTES(AT("\4") ROW PC("\1") END));
    add_unit(3, 1, NAMES_4,
             BYTES(AT("\1") LINE("\6") ROW PC("\x80\2") END AT("\6") LINE("\x7f") ROW PC("\1") END));
    assert_place(0x500, "two/o.c:5");
    assert_place(0x200, "m.c:1");
    assert_place(0x1ff, "m.c:7");
    assert_place(0x300, "unknown");
    assert_place(0x400, "unknown"); /* an unknown version */
    assert_place(0x600, "unknown"); /* line 0 */
    assert_place(1, "unknown");     /* code that the linker removed */
}

TEST(test_a_name_is_cut_to_its_room)
{
    add_unit(4, 1, NAMES_4, BYTES(AT("\1") IN_FILE("\2") ROW PC("\1") END));
    assert_string_equal(place_within(0x100, 8), "one/n.c:1");
    assert_string_equal(place_within(0x100, 7), "one/n.:1");
    assert_string_equal(place_within(0x100, 4), "n.c:1");
}

static struct esi_dwarf reader_of(struct esi_bytes bytes)
{
    return (struct esi_dwarf){bytes.data, bytes.data + bytes.size, false};
}

TEST(test_numbers_are_those_of_the_standard_and_end_with_their_bytes)
{
    struct esi_dwarf r = reader_of(BYTES("\xb9\x64"
                                         "\x7e"
                                         "\xff\0"
                                         "\x80\x7f"
                                         "\x3f"
                                         "\x40"
                                         "\1\2"));
    assert_int_equal(esi_dwarf_uleb(&r), 12857);
    static const int64_t numbers[] = {-2, 127, -128, 63, -64};
    for (int i = 0; i < 5; i++)
        assert_int_equal(esi_dwarf_sleb(&r), numbers[i]);
    struct esi_dwarf copy = r;
    assert_int_equal(esi_dwarf_fixed(&r, 2), 0x201);
    assert_false(r.failed);
    esi_dwarf_skip(&copy, 3);
    assert_int_equal(esi_dwarf_fixed(&copy, 1), 0);
    r = reader_of(BYTES("\x80"));
    (void)esi_dwarf_uleb(&r);
    assert_true(r.failed && copy.failed);
}
