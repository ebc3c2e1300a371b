shared_library('cart', 'cart.c', version: '4.9.0', soversion: '4', install: true)
