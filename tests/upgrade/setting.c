/* tests/upgrade/setting.c - a program that prints its setting shop.name, a binary as its bytes, and ends. */
#include <engset.h>
#include <unistd.h>

ES_ATOMS(name);

static es_answer printer_init(int *self, es_term args)
{
    static char text[20000];
    es_term value = es_nil();
    es_bin bytes;
    (void)self;
    (void)args;
    if (es_application_env("shop", name, &value) != ES_OK || !es_get_bin(value, &bytes))
        bytes = es_bytes(text, (size_t)es_print(text, sizeof text, value));
    _exit(write(STDOUT_FILENO, bytes.data, bytes.size) < 0);
}
ES_SERVER(printer, int, .init = printer_init);
ES_SUPERVISOR(top, ES_CHILDREN({.id = "printer", ES_START(printer)}));
ES_APPLICATION(shop, .version = "1", .supervisor = &top, .env = "#{name => default}");
ES_APPLICATION_MAIN(shop);
