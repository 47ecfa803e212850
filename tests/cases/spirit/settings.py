"""Completes the settings that `spirit startproject` writes."""

from forum.settings.base import *

DEBUG = False
SECRET_KEY = "only-for-tests"
ALLOWED_HOSTS = ["*"]
DATABASES = {"default": {"ENGINE": "django.db.backends.postgresql", "HOST": "db", "NAME": "app", "USER": "app", "PASSWORD": "test-only"}}
EMAIL_BACKEND = "django.core.mail.backends.console.EmailBackend"
ST_SITE_URL = "http://forum:8000/"
