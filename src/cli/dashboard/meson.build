# `engset observe`. Calls go from dashboard.c to server.c, peers.c, routes.c, cache.c and source.c. The pages are in web/.
if not libmicrohttpd.found()
  dashboard_sources = files('absent.c')
  subdir_done()
endif

dashboard_assets = []
foreach name : ['index.html', 'icon.svg', 'style.css', 'api.js', 'app.js', 'crashes.js', 'format.js', 'libraries.js', 'log.js',
                'metrics.js', 'nodes.js', 'overview.js', 'plot.js', 'process.js', 'processes.js', 'route.js', 'services.js',
                'sockets.js', 'tables.js', 'term.js', 'trace.js', 'tree.js', 'versions.js', 'widgets.js']
  dashboard_assets += files('web' / name)
endforeach
foreach name : ['htm/htm.umd.js', 'preact/hooks.mjs', 'preact/preact.mjs', 'uplot/uPlot.iife.min.js', 'uplot/uPlot.min.css']
  dashboard_assets += files('../../../third_party' / name)
endforeach

dashboard_sources = [
  files('access.c', 'cache.c', 'dashboard.c', 'escape.c', 'peers.c', 'routes.c', 'server.c', 'source.c'),
  custom_target('dashboard_assets', input: dashboard_assets, output: 'assets.c',
    command: [find_program('embed.py'), '@OUTPUT@', '@INPUT@']),
]
