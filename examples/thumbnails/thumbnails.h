/* thumbnails.h - the interface of the decoders.
 *
 *   call {Input, Output}   makes a thumbnail of the PNG file Input, and writes it into the existing file Output.
 *                          The reply is {ok, Width, Height} with the size of the original, or {error, Text}. */
#pragma once

#include <engset.h>

extern const es_behaviour decoders;
