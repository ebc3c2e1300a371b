#!/bin/sh -e
/usr/bin/python3 datasets.py
