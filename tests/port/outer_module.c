/* outer_module.c - brings dependent_module.c. The loader starts a module out of turn only if dlopen() has not named
 * it before. */
int dependent_came_second(void);
__attribute__((visibility("default"))) int outer_is_in_order(void);

int outer_is_in_order(void)
{
    return dependent_came_second();
}
