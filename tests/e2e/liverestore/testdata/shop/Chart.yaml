apiVersion: v2
name: shop
description: A small release for the tests of undelete
version: 0.1.0
