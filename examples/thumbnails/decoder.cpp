/* decoder.cpp - scales images with libpng, in OS processes that can do little harm.
 *
 * The code takes no precautions against its input. If a file makes it crash, loop or run out of memory, the pool
 * replaces the worker, and only that upload fails. */
#include <png.h>
#include <algorithm>
#include <string>
#include <vector>
#include "thumbnails.h"

struct picture {
    png_image header{.version = PNG_IMAGE_VERSION};
    std::vector<uint32_t> pixels;
};

static bool picture_read(picture &p, const std::string &path)
{
    if (!png_image_begin_read_from_file(&p.header, path.c_str()))
        return false;
    p.header.format = PNG_FORMAT_RGBA;
    p.pixels.resize(size_t{p.header.width} * p.header.height);
    return png_image_finish_read(&p.header, nullptr, p.pixels.data(), 0, nullptr);
}

/* Keeps every nth pixel, so that neither side exceeds `side`. */
static picture picture_shrink(const picture &large, size_t side)
{
    const size_t width = large.header.width, height = large.header.height;
    const size_t step = (std::max(width, height) + side - 1) / side;
    picture small;
    small.header.format = PNG_FORMAT_RGBA;
    small.header.width = png_uint_32((width + step - 1) / step);
    small.header.height = png_uint_32((height + step - 1) / step);
    for (size_t y = 0; y < height; y += step) {
        for (size_t x = 0; x < width; x += step)
            small.pixels.push_back(large.pixels[y * width + x]);
    }
    return small;
}

static es_answer decoder_call(int *, es_term request, es_from)
{
    es_bin input, output;
    if (!es_match(request, ES_TUPLE(&input, &output)))
        return es_unknown(request);
    picture large;
    if (!picture_read(large, std::string((const char *)input.data, input.size)))
        return es_reply(ES_TUPLE(es_am_error, large.header.message));
    picture small = picture_shrink(large, es_setting_int("thumbnails", "side", 1, 4096));
    const std::string path((const char *)output.data, output.size);
    if (!png_image_write_to_file(&small.header, path.c_str(), 0, small.pixels.data(), 0, nullptr))
        es_exit(ES_TUPLE(es_am_error, small.header.message));
    return es_reply(ES_TUPLE(es_am_ok, large.header.width, large.header.height));
}

ES_SERVER(decoder, int, .call = decoder_call);
ES_POOL(decoders, .worker = &decoder, .size = 4, .queue_limit = 50, .isolated = true, .grace_ms = 200,
        .isolation = {.memory_bytes = 512 << 20,
                      .confined = true,
                      .directory = "spool",
                      .settings = "thumbnails.side"});
