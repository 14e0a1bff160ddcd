/* dependent_module.c - a module without Engset that needs the cooperating build of loaded_module.c. */
int module_is_constructed(void);
__attribute__((visibility("default"))) int dependent_came_second(void);

static int came_second;

__attribute__((constructor)) static void dependent_construct(void)
{
    came_second = module_is_constructed();
}

int dependent_came_second(void)
{
    return came_second;
}
