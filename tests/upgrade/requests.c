/* tests/upgrade/requests.c - the encoding of a command, and the conversions that a node finds for it. */
#include "release.h"
#include "upgrade/command/request.h"
#include "upgrade/convert/plan_steps.h"

#define DETAIL_HAS(text) (strstr(es_last_detail(), (text)) != NULL)

static void play_once(void (*body)(void))
{
    (void)story_trace(body, 1);
}
#define ONE_STORY(name) STORY_WITH(name, 1, "", play_once)

/* ---- the map of a command ---- */

static struct esi_release_request request;
static const es_release_command *const arrived = &request.command;

static es_err travels(es_release_command command)
{
    es_term map;
    const es_err error = esi_release_request_write(&command, &map);
    return error == ES_OK ? esi_release_request_read(map, &request) : error;
}
#define TRAVELS(...) travels((es_release_command){__VA_ARGS__})
#define STEPS(...)   .proxy.steps = ((const int[]){__VA_ARGS__, 0})
#define HAS_STEPS(...) \
    (memcmp(arrived->proxy.steps, (int[]){__VA_ARGS__, 0}, sizeof((int[]){__VA_ARGS__, 0})) == 0)

static es_err reads(const char *text)
{
    es_term map = es_none();
    return EXPECT(es_parse_term(text, &map) == ES_OK) ? esi_release_request_read(map, &request) : ES_ESYNTAX;
}

static bool has_all_values(void)
{
    const es_release_proxy *proxy = &arrived->proxy;
    return arrived->verb == ES_RELEASE_UPGRADE && strcmp(arrived->version, "v") == 0 &&
           es_match(request.extra, 7) && arrived->timeout_ms == 1 && strcmp(proxy->service, "s") == 0 &&
           HAS_STEPS(1, 100) && proxy->step_ms == 2 && proxy->step_calls == 3 && proxy->key == 4 &&
           proxy->idle_ms == 5;
}

ONE_STORY(each_value_of_a_command_arrives_under_its_documented_key)
{
    EXPECT(TRAVELS(.verb = ES_RELEASE_UPGRADE, .version = "v", .extra = "7", .timeout_ms = 1,
                   .proxy = {"s", (const int[]){1, 0}, 2, 3, 4, false, 5, NULL, NULL, 0, {0}}) == ES_OK &&
           has_all_values());
    EXPECT(reads("#{verb => upgrade, version => <<\"v\">>, extra => 7, timeout_ms => 1, service => "
                 "<<\"s\">>, steps => <<1>>, "
                 "step_ms => 2, step_calls => 3, key => 4, idle_ms => 5, later => 6}") == ES_OK &&
           has_all_values());
}

ONE_STORY(the_options_for_losses_and_error_rates_arrive_and_are_checked)
{
    char names[2 * 65 + 1] = "";
    EXPECT(TRAVELS(.brief = true, .accepted_losses = "a.b c", .proxy.max_error_percent = 0.5F) == ES_OK);
    EXPECT(arrived->brief && arrived->proxy.max_error_percent == 0.5F);
    EXPECT(es_match(es_lend(request.accepted_losses), "a.b c"));
    EXPECT(TRAVELS(.proxy.max_error_percent = 100) == ES_EINVAL);
    EXPECT(reads("#{verb => {checked, upgrade}, max_error_percent => -1.0}") == ES_EINVAL);
    EXPECT(reads("#{verb => {checked, upgrade}, accepted_losses => 1}") == ES_EINVAL);
    for (size_t i = 0; i + 1 < sizeof names; i++)
        names[i] = i % 2 ? ' ' : 'a';
    EXPECT(TRAVELS(.accepted_losses = names + 2) == ES_OK);
    EXPECT(TRAVELS(.accepted_losses = names) == ES_EINVAL);
}

static int switches(void)
{
    return arrived->dry_run | arrived->again << 1 | arrived->kill << 2 | arrived->restart << 3 |
           arrived->proxy.at_random << 4;
}

ONE_STORY(each_switch_and_each_verb_arrives_alone)
{
    static const char *const keys[] = {"dry_run", "again", "kill", "restart", "at_random", "none"};
    static const char *const verbs[] = {"status", "load", "upgrade", "promote", "rollback", "purge"};
    EXPECT(reads("#{verb => reload}") == ES_OK && arrived->verb == ES_RELEASE_RELOAD);
    for (int i = 0; i < 6; i++) {
        char text[80];
        EXPECT(TRAVELS(.verb = (es_release_verb)i, .dry_run = i == 0, .again = i == 1, .kill = i == 2,
                       .restart = i == 3, .proxy.at_random = i == 4) == ES_OK);
        EXPECT((int)arrived->verb == i && switches() == (1 << i) % 32);
        snprintf(text, sizeof text, "#{verb => %s, %s => true}", verbs[i], keys[i]);
        EXPECT(reads(text) == ES_OK && (int)arrived->verb == i && switches() == (1 << i) % 32);
    }
    EXPECT(TRAVELS(.verb = (es_release_verb)7) == ES_EINVAL && TRAVELS(.extra = "{") == ES_ESYNTAX &&
           DETAIL_HAS("extra: "));
}

ONE_STORY(what_a_command_leaves_out_has_its_default)
{
    for (int i = 0; i < 2; i++) {
        EXPECT((i ? TRAVELS(0) : reads("#{verb => status}")) == ES_OK);
        EXPECT(!arrived->version && !arrived->proxy.service && es_match(request.extra, ES_NIL) &&
               HAS_STEPS(10, 50, 100));
        EXPECT(arrived->proxy.step_ms == 10000 && arrived->proxy.step_calls == 20 &&
               arrived->proxy.idle_ms == 30000);
        EXPECT(arrived->timeout_ms == 0 && arrived->proxy.key == 0);
    }
}

ONE_STORY(no_limit_is_a_time_of_years_that_fits_in_nanoseconds)
{
    const int64_t year_ms = INT64_C(365) * 24 * 3600 * 1000;
    EXPECT(TRAVELS(.timeout_ms = ES_INFINITY, .proxy.idle_ms = INT64_MAX, .proxy.step_ms = year_ms) == ES_OK);
    EXPECT(arrived->timeout_ms > year_ms && arrived->timeout_ms < INT64_MAX / 4000000);
    EXPECT(arrived->proxy.idle_ms == arrived->timeout_ms && arrived->proxy.step_ms == year_ms);
}

ONE_STORY(there_are_at_most_16_steps_that_rise_to_100)
{
    EXPECT(TRAVELS(STEPS(99, 100)) == ES_OK && HAS_STEPS(99, 100) && TRAVELS(STEPS(99)) == ES_OK &&
           HAS_STEPS(99, 100));
    EXPECT(TRAVELS(STEPS(1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16)) == ES_OK &&
           HAS_STEPS(1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 100));
    EXPECT(TRAVELS(STEPS(1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17)) == ES_EINVAL);
    EXPECT(TRAVELS(STEPS(5, 5)) == ES_EINVAL && TRAVELS(STEPS(257)) == ES_EINVAL &&
           TRAVELS(STEPS(-255)) == ES_EINVAL);
}

ONE_STORY(a_map_with_a_wrong_value_is_refused)
{
    static const char *const values[] = {"version => 1",
                                         "version => <<49,0>>",
                                         "service => till",
                                         "timeout_ms => -2",
                                         "step_ms => 1.0",
                                         "step_calls => many",
                                         "idle_ms => -2",
                                         "key => 32768",
                                         "key => -1",
                                         "steps => [10]",
                                         "steps => <<0>>",
                                         "steps => <<101>>",
                                         "steps => <<1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17>>"};
    char text[257] = "";
    for (size_t i = 0; i < sizeof values / sizeof *values; i++) {
        snprintf(text, sizeof text, "#{verb => load, %s}", values[i]);
        story_expect(reads(text) == ES_EINVAL, text, __FILE__, __LINE__);
    }
    EXPECT(reads("status") == ES_EINVAL && reads("#{}") == ES_EINVAL && reads("#{verb => run}") == ES_EINVAL);
    memset(text, 's', 256);
    EXPECT(TRAVELS(.proxy.service = text) == ES_EINVAL &&
           TRAVELS(.proxy.service = text + 1, .proxy.key = 32767) == ES_OK);
}

/* ---- routes, between versions that are only tables ---- */

static struct esi_part parts[ESI_VERSIONS][8], *lists[ESI_VERSIONS][8];
static const struct es_struct_descriptor *const no_layout;
static struct esi_routes routes;

static struct esi_part *add_part(int slot, struct esi_part part)
{
    const size_t at = esi_versions[slot].part_count++;
    parts[slot][at] = part;
    return lists[slot][at] = &parts[slot][at];
}

/* The version has one server, s, whose state has so many bytes. */
static struct esi_part *add_version(int slot, const char *name, size_t state_bytes)
{
    struct esi_version *version = &esi_versions[slot];
    snprintf(version->name, sizeof version->name, "%s", name);
    version->start = version->end = 1;
    version->parts = lists[slot];
    version->part_count = 0;
    return add_part(slot, (struct esi_part){.kind = ESI_PART_SERVER,
                                            .name = "s",
                                            .state_name = "T",
                                            .state_bytes = state_bytes,
                                            .layout = &no_layout});
}

static struct esi_part *add_conversion(int slot, int kind, int older)
{
    return add_part(slot, (struct esi_part){.kind = kind,
                                            .name = "s",
                                            .version = esi_versions[older].name,
                                            .state_bytes = parts[older][0].state_bytes});
}

static es_err finds(int from, int to)
{
    if (routes.all)
        esi_routes_close(&routes);
    return esi_routes_open(&(es_release_options){.folder = "/dev/null"}, &esi_versions[from],
                           &esi_versions[to], (struct esi_route_options){.extra = es_nil()}, &routes);
}

static void forget_versions(void)
{
    esi_routes_close(&routes);
    for (int i = 0; i < ESI_VERSIONS; i++)
        esi_versions[i].end = 0;
}

/* Is the state so large after each step? Ends with 0. */
static bool leads_over(const size_t *sizes)
{
    int i = 0;
    while (i < routes.all->step_count && routes.all->steps[i].to_bytes == sizes[i])
        i++;
    return i == routes.all->step_count && sizes[i] == 0;
}
#define LEADS_OVER(...) leads_over((size_t[]){__VA_ARGS__, 0})

ONE_STORY(a_route_has_its_steps_in_order_and_takes_the_longest_that_does_not_pass_its_goal)
{
    static const char *const names[] = {"1.8", "1.9", "1.10", "1.11"};
    for (int i = 0; i < 4; i++) {
        add_version(i, names[i], (size_t)i + 1);
        for (int kind = ESI_PART_FROM; i > 0 && kind <= ESI_PART_BACK; kind++)
            add_conversion(i, kind, i - 1);
    }
    EXPECT(finds(0, 3) == ES_OK && LEADS_OVER(2, 3, 4) && es_match(routes.all->old, "1.8"));
    EXPECT(finds(3, 0) == ES_OK && LEADS_OVER(3, 2, 1) &&
           es_match(routes.all->old, ES_TUPLE(named("down"), "1.8")));
    add_conversion(3, ESI_PART_FROM, 1);
    add_conversion(3, ESI_PART_FROM, 0)->name = "other";
    EXPECT(finds(0, 3) == ES_OK && LEADS_OVER(2, 4) && finds(2, 3) == ES_OK && LEADS_OVER(4));
    EXPECT(finds(3, 1) == ES_OK && LEADS_OVER(3, 2));
    forget_versions();
}

ONE_STORY(a_state_of_another_name_size_or_layout_needs_a_conversion)
{
    static const struct es_struct_field a = {"x", 0, 4, ESI_FIELD_FLOAT, NULL, false, false, NULL, {0}},
                                        b = {"x", 0, 4, ESI_FIELD_I32, NULL, false, false, NULL, {0}};
    static es_atom atoms[2];
    static const struct es_struct_descriptor types[] = {{"T", 4, 1, &a, atoms}, {"T", 4, 1, &b, atoms + 1}},
                                             *const layouts[] = {types, types + 1};
    add_version(0, "1", 4)->layout = layouts;
    struct esi_part *server = add_version(1, "2", 4);
    EXPECT(finds(0, 1) == ES_OK && routes.count == 1 && !esi_route_may_fail(routes.all));
    server->layout = layouts + 1;
    EXPECT(finds(0, 1) == ES_EINVAL && DETAIL_HAS("version 2 needs ES_CONVERT(s, \"1\""));
    add_version(1, "2", 4)->state_name = "U";
    EXPECT(finds(1, 0) == ES_EINVAL && DETAIL_HAS("version 2 needs ES_CONVERT_BACK(s, \"1\""));
    add_version(1, "2", 8);
    EXPECT(finds(0, 1) == ES_EINVAL);
    add_conversion(1, ESI_PART_FROM, 0)->state_bytes = 2;
    EXPECT(finds(0, 1) == ES_EINVAL && DETAIL_HAS("expects 2 bytes in version 1, where the state has 4"));
    server->name = "renamed";
    EXPECT(finds(0, 1) == ES_OK && routes.count == 0);
    forget_versions();
}

ONE_STORY(only_the_code_change_of_the_newer_version_runs)
{
    static void (*const code_change)(void) = returns;
    for (int has_it = 0; has_it < 2; has_it++) {
        add_version(0, "1", 4);
        add_version(1, "2", 4);
        parts[has_it][0].code_change = (const void *)&code_change;
        for (int from = 0; from < 2; from++)
            EXPECT(finds(from, !from) == ES_OK && esi_route_may_fail(routes.all) == has_it);
    }
    forget_versions();
}

ONE_STORY(a_state_machine_is_checked_if_it_loses_a_state_and_keeps_its_kind_of_callback)
{
    const es_atom names[][3] = {{till, clerk}, {clerk}, {{0}}};
    const struct esi_statem_calls calls[] = {{.names = names[0]}, {.names = names[1]}, {.names = names[2]}};
    const es_behaviour machines[] = {{.calls = &calls[0]}, {.calls = &calls[1]}, {.calls = &calls[2]}};
    for (int i = 0; i < 3; i++) {
        add_version(i, (char[]){(char)('1' + i), '\0'}, 4)->kind = ESI_PART_STATEM;
        parts[i][0].what = &machines[i];
    }
    EXPECT(finds(0, 1) == ES_OK && esi_route_may_fail(routes.all) && finds(1, 0) == ES_OK &&
           !esi_route_may_fail(routes.all));
    EXPECT(finds(1, 2) == ES_EINVAL && finds(2, 1) == ES_EINVAL &&
           DETAIL_HAS("between .states and .handle_event"));
    forget_versions();
}

ONE_STORY(eight_versions_are_loaded_at_a_time)
{
    struct esi_version *version;
    const es_release_options options = {.builtin = &(es_application){.version = "9"}};
    for (int i = 0; i < 8; i++)
        add_version(i, (char[]){(char)('1' + i), '\0'}, 4);
    EXPECT(esi_version_load(&options, "9", false, &version) == ES_ELIMIT);
    esi_versions[7].end = 0;
    EXPECT(esi_version_load(&options, "9", false, &version) == ES_OK && version == &esi_versions[7]);
    EXPECT(esi_version_unload(version, &(const char *){NULL}) == ES_OK && !esi_version_named("9"));
    forget_versions();
}
