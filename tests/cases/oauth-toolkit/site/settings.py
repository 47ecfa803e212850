import pymysql

pymysql.install_as_MySQLdb()
SECRET_KEY = "test-only"
ALLOWED_HOSTS = ["*"]
ROOT_URLCONF = "urls"
USE_TZ = True
INSTALLED_APPS = ["django.contrib.contenttypes", "django.contrib.auth", "oauth2_provider"]
DATABASES = {"default": {"ENGINE": "django.db.backends.mysql", "HOST": "db", "NAME": "app", "USER": "app", "PASSWORD": "test-only"}}
LOGGING = {"version": 1, "handlers": {"all": {"class": "logging.StreamHandler"}}, "root": {"handlers": ["all"], "level": "ERROR"}}
