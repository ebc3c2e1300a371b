yaml_dep = dependency('yaml-0.1')
curl_dep = dependency('libcurl')
jansson_dep = dependency('jansson')
control_deps = [base_dep, yaml_dep, curl_dep, jansson_dep, openssl_crypto_dep, dependency('libssl')]
control_lib = static_library('client_control', 'base64.c', 'certgen.c', 'certs.c', 'changes.c', 'conf.c', 'conf_load.c', 'conf_yaml.c', 'host.c', 'hostlist.c',
  'http.c', 'listeners.c', 'met.c',
  c_args: cold_args,
  include_directories: inc, dependencies: control_deps)
client_control_dep = declare_dependency(link_with: control_lib, include_directories: inc, dependencies: control_deps)
test('conf', executable('test_conf', 'test_conf.c', dependencies: [client_control_dep, cmocka_dep]),
  suite: 'client')
