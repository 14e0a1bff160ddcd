/* test.c - starts Conduit on a free port, and sends it requests. The argument is the database, which must be empty.
 *
 * In the bodies and the expected texts below, ' stands for ". */
#include <engset.h>
#include <jansson.h>
#include <string.h>

ES_ATOMS(listener, database, request_ms, token_key);
ES_ATOM(listen_key, "listen");

enum { TEXT_BYTES = 8192, WAIT_MS = 60000 };

static char response[TEXT_BYTES]; /* the last one, with its headers */
static const char *ann, *bob;     /* their tokens */

/* Returns a string that lives as long as the test. */
#define format(...) json_string_value(json_sprintf(__VA_ARGS__))

static const char *with_quotes(const char *text)
{
    char *copy = memcpy(es_alloc(strlen(text) + 1), text, strlen(text) + 1);
    for (char *quote = strchr(copy, '\''); quote; quote = strchr(quote, '\''))
        *quote = '"';
    return copy;
}

static void check(bool holds, const char *expected)
{
    if (holds)
        return;
    fprintf(stderr, "expected %s, got:\n%s\n", expected, response);
    es_halt(1);
}

static void exchange(const char *request)
{
    es_address address;
    es_must(es_listener_address(listener, &address));
    const int64_t deadline_ns = es_deadline_in_ms(WAIT_MS);
    const int fd = (int)es_must(es_connect(&address, deadline_ns));
    es_must(es_write(fd, request, strlen(request), deadline_ns));
    memset(response, 0, sizeof response);
    size_t used = 0;
    for (int64_t count; (count = es_read(fd, response + used, sizeof response - 1 - used, deadline_ns)) > 0;)
        used += (size_t)count;
    es_close(fd);
}

/* The test fails unless the response has `status`, and contains `text`. `token` may be NULL. */
static void expect(const char *token, const char *method_and_path, const char *body, int status,
                   const char *text)
{
    const char *header = token ? format("Authorization: Token %s\r\n", token) : "";
    exchange(format("%s HTTP/1.0\r\n%sContent-Length: %zu\r\n\r\n%s", method_and_path, header, strlen(body),
                    with_quotes(body)));
    const char *expected = format("%d and %s for %s %s", status, text, method_and_path, body);
    check(strtol(response + strlen("HTTP/1.1"), NULL, 10) == status, expected);
    check(strstr(response, with_quotes(text)) != NULL, expected);
}

static void expect_without(const char *text)
{
    check(strstr(response, text) == NULL, format("no %s", text));
}

/* Returns a field of the last response. */
static const json_t *field(const char *object, const char *name)
{
    const json_t *body = json_loads(strstr(response, "\r\n\r\n"), 0, NULL);
    const json_t *value = json_object_get(json_object_get(body, object), name);
    check(value != NULL, format("%s.%s", object, name));
    return value;
}

/* Returns the token. */
static const char *user_register(const char *name)
{
    const char *body = format(
        "{'user': {'username': '%s', 'email': '%s@Example.org', 'password': 'open sesame'}}", name, name);
    expect(NULL, "POST /api/users", body, 201, format("'email':'%s@example.org'", name));
    expect_without("argon2");
    return json_string_value(field("user", "token"));
}

/* Returns the path. */
static const char *article_create(const char *token, const char *title, const char *tags)
{
    const char *body =
        format("{'article': {'title': '%s', 'description': 'd', 'body': 'b', 'tagList': %s}}", title, tags);
    expect(token, "POST /api/articles", body, 201, "'favorited':false,'favoritesCount':0");
    return format("/api/articles/%s", json_string_value(field("article", "slug")));
}

static void test_a_registration_is_validated(void)
{
    const char *path = "POST /api/users";
    expect(NULL, path, "{'user': {'username': 'a', 'email': 'a@a'}}", 422,
           "{'errors':{'body':['user.password is missing']}}");
    expect(NULL, path, "{'user': {'username': 'a', 'email': 'a@a', 'password': 'short'}}", 422, "8 to 200");
    expect(NULL, path, "{'user': {'username': 'a', 'email': 'a', 'password': 'long enough'}}", 422,
           "address");
    expect(NULL, path, "{'user': {'username': 'ann', 'email': 'a@a', 'password': 'long enough'}}", 422,
           "username is already");
    expect(NULL, path, "{'user': {'username': 'a', 'email': 'ANN@example.org', 'password': 'long enough'}}",
           422, "email is already");
    expect(NULL, path, "{'user': {'email': 7}}", 422, "wrong type");
    expect(NULL, path, "{'user': 7}", 422, "object");
    expect(NULL, path, "{'user'", 422, "not JSON");
}

static void test_a_login_needs_the_password(void)
{
    const char *path = "POST /api/users/login";
    expect(NULL, path, "{'user': {'email': 'ANN@example.org', 'password': 'open sesame'}}", 200,
           "'username':'ann'");
    expect(NULL, path, "{'user': {'email': 'ann@example.org', 'password': 'open barley'}}", 401, "wrong");
    expect(NULL, path, "{'user': {'email': 'nobody@example.org', 'password': 'open sesame'}}", 401, "wrong");
}

static void test_a_token_cannot_be_forged(void)
{
    const int content_length = (int)(strrchr(ann, '.') - ann);
    expect(ann, "GET /api/user", "", 200, "'username':'ann'");
    expect(format("%.*s%s", content_length, ann, strrchr(bob, '.')), "GET /api/user", "", 401, "invalid");
    expect(format("%.*s.", content_length, ann), "GET /api/user", "", 401, "invalid");
    expect("nonsense", "GET /api/articles", "", 401, "invalid");
    expect("..", "GET /api/user", "", 401, "invalid");
}

static void test_each_change_needs_a_token(void)
{
    static const char *const routes[] = {
        "GET /api/user",
        "PUT /api/user",
        "POST /api/profiles/ann/follow",
        "DELETE /api/profiles/ann/follow",
        "GET /api/articles/feed",
        "POST /api/articles",
        "PUT /api/articles/a",
        "DELETE /api/articles/a",
        "POST /api/articles/a/favorite",
        "DELETE /api/articles/a/favorite",
        "POST /api/articles/a/comments",
        "DELETE /api/articles/a/comments/1",
    };
    for (size_t i = 0; i < sizeof routes / sizeof *routes; i++)
        expect(NULL, routes[i], "{}", 401, "WWW-Authenticate: Token");
}

static void test_an_update_keeps_other_fields_and_a_new_password_revokes_tokens(void)
{
    const char *token = user_register("cy");
    expect(token, "PUT /api/user", "{'user': {'bio': 'hi'}}", 200, "'username':'cy','bio':'hi','image':null");
    expect(token, "PUT /api/user", "{'user': {'username': 'cy'}}", 200, "'bio':'hi'");
    expect(token, "PUT /api/user", "{'user': {'username': 'ann'}}", 422, "already taken");
    expect(token, "PUT /api/user", "{'bio': 'hi'}", 422, "no field");
    expect(token, "PUT /api/user", "{'user': {'password': 'open barley'}}", 200, "token");
    const char *new_token = json_string_value(field("user", "token"));
    expect(token, "GET /api/user", "", 401, "password has changed");
    expect(new_token, "GET /api/user", "", 200, "'username':'cy'");
    expect(NULL, "POST /api/users/login", "{'user': {'email': 'cy@example.org', 'password': 'open barley'}}",
           200, "token");
}

static void test_only_the_author_changes_an_article(void)
{
    const char *path = article_create(ann, "Hello, world!", "['b', 'a', 'b']");
    expect(NULL, format("GET %s", path), "", 200, "'slug':'hello-world-");
    expect(bob, format("PUT %s", path), "{'article': {'body': 'mine'}}", 403, "author");
    expect(bob, format("DELETE %s", path), "", 403, "author");
    expect(ann, format("PUT %s", path), "{'article': {'title': 'Hello, world!', 'body': 'new'}}", 200,
           "'body':'new'");
    expect(NULL, format("GET %s", path), "", 200, "'description':'d','tagList':['a','b']");

    expect(ann, format("PUT %s", path), "{'article': {'title': 'Goodbye'}}", 200, "'slug':'goodbye-");
    const char *new_path = format("/api/articles/%s", json_string_value(field("article", "slug")));
    expect(NULL, format("GET %s", path), "", 404, "no such article");
    expect(ann, format("DELETE %s", new_path), "", 204, "");
    expect(NULL, "GET /api/tags", "", 200, "{'tags':[]}");
}

static void test_an_invalid_tag_rolls_its_article_back(void)
{
    const char *body = "{'article': {'title': 't', 'description': 'd', 'body': 'b', 'tagList': ['a', 7]}}";
    expect(ann, "POST /api/articles", body, 422, "each tag");
    expect(NULL, "GET /api/articles", "", 200, "{'articles':[],'articlesCount':0}");
}

static void test_lists_are_filtered_and_paged(void)
{
    const char *first = article_create(ann, "first", "['c']");
    article_create(bob, "second", "['c', 'sql']");
    article_create(ann, "third", "null");
    expect(bob, format("POST %s/favorite", first), "", 200, "'favorited':true,'favoritesCount':1");
    expect(bob, format("POST %s/favorite", first), "", 200, "'favorited':true,'favoritesCount':1");
    expect(ann, format("GET %s", first), "", 200, "'favorited':false,'favoritesCount':1");

    expect(NULL, "GET /api/articles", "", 200, "[{'slug':'third-");
    expect_without("\"body\"");
    expect(NULL, "GET /api/articles?limit=1&offset=1", "", 200, "[{'slug':'second-");
    expect_without("first");
    expect(NULL, "GET /api/articles?limit=0", "", 200, "{'articles':[],'articlesCount':3}");
    expect(NULL, "GET /api/articles?author=ann", "", 200, "'articlesCount':2");
    expect(NULL, "GET /api/articles?author=ann&tag=c", "", 200, "'articlesCount':1");
    expect(NULL, "GET /api/articles?favorited=bob", "", 200, "[{'slug':'first-");
    expect(NULL, "GET /api/articles?tag=%27%20OR%201=1--", "", 200, "'articlesCount':0");
    expect(NULL, "GET /api/articles?limit=-1", "", 422, "limit must be");
    expect(NULL, "GET /api/tags", "", 200, "{'tags':['c','sql']}");

    expect(bob, format("DELETE %s/favorite", first), "", 200, "'favorited':false,'favoritesCount':0");
}

static void test_the_feed_has_the_articles_of_followed_users(void)
{
    expect(bob, "GET /api/articles/feed", "", 200, "'articlesCount':0");
    expect(bob, "POST /api/profiles/ann/follow", "", 200, "'following':true");
    expect(bob, "GET /api/articles/feed", "", 200, "'following':true}}],'articlesCount':2");
    expect(NULL, "GET /api/profiles/ann", "", 200, "'following':false");
    expect_without("example.org");
    expect(bob, "DELETE /api/profiles/ann/follow", "", 200, "'following':false");
    expect(bob, "POST /api/profiles/nobody/follow", "", 404, "no such profile");
}

static void test_only_the_author_deletes_a_comment(void)
{
    const char *path = article_create(ann, "same title", "[]");
    const char *other = article_create(ann, "same title", "[]");
    expect(bob, format("POST %s/comments", path), "{'comment': {'body': 'nice'}}", 200, "'username':'bob'");
    const json_int_t id = json_integer_value(field("comment", "id"));
    expect(ann, format("DELETE %s/comments/%lld", path, id), "", 403, "author");
    expect(bob, format("DELETE %s/comments/%lld", other, id), "", 404, "no such comment");
    expect(NULL, format("GET %s/comments", path), "", 200, "'body':'nice'");
    expect(bob, format("DELETE %s/comments/%lld", path, id), "", 204, "");
    expect(NULL, format("GET %s/comments", path), "", 200, "{'comments':[]}");
}

static void test_a_page_of_another_origin_may_call_the_api(void)
{
    expect(NULL, "OPTIONS /api/user", "", 204, "Access-Control-Allow-Headers: Authorization");
    expect(NULL, "GET /api/user", "", 401, "Access-Control-Allow-Origin: *");
}

ES_MAIN(args)
{
    if (args.count != 2)
        es_exit("Usage: test DATABASE");
    es_must(es_application_set_env("conduit", database, args.values[1]));
    es_must(es_application_set_env("conduit", listen_key, "127.0.0.1:0"));
    es_must(es_application_set_env("conduit", request_ms, WAIT_MS)); /* the machine may be busy */
    es_must(es_application_set_env("conduit", token_key, "a key that is only good for this test"));
    es_must(es_application_start("conduit", ES_START_PERMANENT, ES_INFINITY, NULL));
    ann = user_register("ann");
    bob = user_register("bob");
    test_a_registration_is_validated();
    test_a_login_needs_the_password();
    test_a_token_cannot_be_forged();
    test_each_change_needs_a_token();
    test_an_update_keeps_other_fields_and_a_new_password_revokes_tokens();
    test_only_the_author_changes_an_article();
    test_an_invalid_tag_rolls_its_article_back();
    test_lists_are_filtered_and_paged();
    test_the_feed_has_the_articles_of_followed_users();
    test_only_the_author_deletes_a_comment();
    test_a_page_of_another_origin_may_call_the_api();
    es_must(es_application_stop("conduit", ES_INFINITY));
    puts("all tests passed");
}
