/* faults.cpp - gives libpng the bugs that it does not have. A file that begins with one of these words triggers it.
 * The test links this with --wrap. */
#include <png.h>
#include <cstring>
#include <fstream>
#include <string>

extern "C" int __real_png_image_begin_read_from_file(png_imagep image, const char *path);

extern "C" int __wrap_png_image_begin_read_from_file(png_imagep image, const char *path)
{
    std::string word;
    std::ifstream(path) >> word;
    if (word == "crash")
        memset(image, 0xff, 1 << 30);
    if (word == "hang") {
        std::ofstream(path) << "hanging";
        for (volatile bool is_stuck = true; is_stuck;)
            continue;
    }
    return __real_png_image_begin_read_from_file(image, path);
}
