# HTTP, for toystored and the mount: files by the pure half of the file layer, on the node's loop.
microhttpd = dependency('libmicrohttpd', version: '>= 0.9.75')
gnutls = dependency('gnutls') # which it speaks HTTPS with
pages = []
foreach name, symbol : {'page': 'http_page', 'files': 'http_files'}
  pages += custom_target(name, input: ['embed.py', name + '.html', 'style.css'], output: name + '_page.c',
    capture: true, command: [import('python').find_installation(), '@INPUT0@', symbol, '@INPUT1@', '@INPUT2@'])
endforeach
# What clients send, decoded: by itself, for the tests.
http_text_lib = static_library('toystore_http_text', files('content_type.c', 'escape.c', 'fields.c', 'headers.c'),
  include_directories: include, link_with: base_lib)
http_lib = static_library('toystore_http', files(
  'admission.c',
  'archive.c',
  'clients.c',
  'conditions.c',
  'control.c',
  'credentials.c',
  'download.c',
  'files.c',
  'form.c',
  'http.c',
  'listener.c',
  'listing.c',
  'metrics.c',
  'renewal.c',
  'upload.c',
  'vfs_pool.c',
  ), pages, include_directories: include,
  link_with: http_text_lib, dependencies: [jansson, microhttpd, gnutls, openssl])
http_libs = [http_lib, fs_lib]
http_deps = [jansson, microhttpd, gnutls]
