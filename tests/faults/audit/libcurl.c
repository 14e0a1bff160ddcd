/* libcurl.c - the audit of libcurl.so.4. Threads share a share handle with cookies, and a list. Transfers
 * read a file. */
#include <curl/curl.h>
#include <pthread.h>
#include "audit.h"

static CURLSH *share;
static struct curl_slist *headers;
static pthread_mutex_t locks[CURL_LOCK_DATA_LAST];

static void share_lock(CURL *easy, curl_lock_data data, curl_lock_access access, void *unused)
{
    (void)easy, (void)access, (void)unused;
    pthread_mutex_lock(&locks[data]);
}

static void share_unlock(CURL *easy, curl_lock_data data, void *unused)
{
    (void)easy, (void)unused;
    pthread_mutex_unlock(&locks[data]);
}

void audit_start(void)
{
    curl_global_init(CURL_GLOBAL_DEFAULT);
    headers = curl_slist_append(NULL, "Accept: text/plain");
    share = curl_share_init();
    curl_share_setopt(share, CURLSHOPT_LOCKFUNC, share_lock);
    curl_share_setopt(share, CURLSHOPT_UNLOCKFUNC, share_unlock);
    curl_share_setopt(share, CURLSHOPT_SHARE, CURL_LOCK_DATA_COOKIE);
    curl_share_setopt(share, CURLSHOPT_SHARE, CURL_LOCK_DATA_DNS);
}

static size_t body_count(char *bytes, size_t size, size_t count, void *total)
{
    (void)bytes;
    *(size_t *)total += size * count;
    return size * count;
}

static CURL *easy_new(void)
{
    CURL *easy = curl_easy_init();
    curl_easy_setopt(easy, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(easy, CURLOPT_SHARE, share);
    curl_easy_setopt(easy, CURLOPT_HTTPHEADER, headers);
    return easy;
}

const char *audit_check(void)
{
    size_t total = 0;
    CHECK(curl_global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK); /* takes a spin lock that is not counted */
    CHECK(curl_getdate("Thu, 01 Jan 1970 00:01:00 GMT", NULL) == 60);
    CURL *easy = easy_new();
    curl_easy_setopt(easy, CURLOPT_URL, "file:///proc/self/exe");
    curl_easy_setopt(easy, CURLOPT_RANGE, "0-99");
    curl_easy_setopt(easy, CURLOPT_WRITEFUNCTION, body_count);
    curl_easy_setopt(easy, CURLOPT_WRITEDATA, &total);
    CHECK(curl_easy_setopt(easy, CURLOPT_COOKIELIST, "Set-Cookie: a=b; Domain=localhost") == CURLE_OK);
    CHECK(curl_easy_perform(easy) == CURLE_OK && total == 100);
    curl_easy_cleanup(easy);
    return NULL;
}

void audit_call(struct bad_call *call)
{
    BAD(curl_slist_append(NULL, NIL));
    BAD(curl_slist_append(headers, NIL));
    BAD(curl_slist_free_all(FIELD));
    BAD(curl_easy_setopt(easy_new(), CURLOPT_URL, (char *)FIELD));
    BAD(curl_easy_setopt(easy_new(), CURLOPT_COPYPOSTFIELDS, (char *)FIELD));
    LOCKED(curl_easy_setopt(easy_new(), CURLOPT_COOKIELIST, (char *)FIELD));
    LOCKED(curl_global_sslset(CURLSSLBACKEND_NONE, FIELD, NULL));
    BAD(curl_easy_setopt(FIELD, CURLOPT_TIMEOUT, 1L));
    BAD(curl_easy_getinfo(easy_new(), CURLINFO_RESPONSE_CODE, (long *)FIELD));
    BAD(curl_easy_escape(NULL, FIELD, 9));
    BAD(curl_easy_unescape(NULL, FIELD, 9, NULL));
    BAD(curl_easy_duphandle(NIL));
    BAD(curl_easy_reset(NIL));
    BAD(curl_easy_perform(FIELD));
    BAD(curl_getdate(NIL, NULL));
    BAD(curl_url_set(curl_url(), CURLUPART_URL, FIELD, 0));
    BAD(curl_url_get(FIELD, CURLUPART_HOST, &(char *){NULL}, 0));
    BAD(curl_mime_data(curl_mime_addpart(curl_mime_init(easy_new())), FIELD, 9));
    BAD(curl_multi_add_handle(FIELD, easy_new()));
}
