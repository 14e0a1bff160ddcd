/* observe_fuzz.c - reads each input as a watcher's request and as a node's reply. The command can print each
 * result, and a flat reply survives encoding as a request. */
#include <stdlib.h>
#include <string.h>
#include "base/utf8.h"
#include "cli/observe/transport/codec.h"
#include "observe/request.h"

static void require(bool condition)
{
    if (!condition)
        abort();
}

static bool is_request(const uint8_t *bytes, size_t size)
{
    struct esi_observe_request request;
    uint8_t *copy = malloc(size);
    require(copy);
    const bool is_valid =
        esi_observe_request_parse((struct esi_etf_packet){memcpy(copy, bytes, size), size}, &request);
    for (int i = 0; is_valid && i < request.count; i++) {
        const struct esi_etf_item *value = esi_observe_request_find(&request, request.keys[i].text);
        require(!value || value->kind != ESI_ETF_TEXT || strlen(value->text) == (size_t)value->number);
    }
    free(copy);
    return is_valid;
}

static void check_round_trip(json_t *arguments)
{
    struct esi_target_error error;
    struct esi_etf_packet packet;
    if (esi_request_encode("name", arguments, &packet, &error)) {
        json_t *again = esi_reply_decode(packet.bytes, packet.size, &error);
        require(is_request(packet.bytes, packet.size) == (json_object_size(again) <= ESI_REQUEST_KEYS_MAX));
        require(json_object_del(again, "query") == 0 && json_equal(again, arguments));
        json_decref(again);
    }
    free(packet.bytes);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size)
{
    struct esi_target_error error = {0};
    json_t *reply = esi_reply_decode(bytes, size, &error);
    require(size == 0 || !is_request(bytes, size) || reply);
    require(reply ? json_dumpb(reply, NULL, 0, 0) > 0 : esi_utf8_is_valid(error.text, strlen(error.text)));
    if (reply)
        check_round_trip(reply);
    json_decref(reply);
    return 0;
}
