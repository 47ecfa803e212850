"""Issues access tokens, and looks them up as the toolkit does for a request."""

from datetime import timedelta

from django.http import JsonResponse
from django.urls import path
from django.utils import timezone
from oauth2_provider.models import AccessToken
from oauth2_provider.oauth2_validators import OAuth2Validator


def issue(request):
    token = AccessToken.objects.create(token=request.POST["name"], expires=timezone.now() + timedelta(days=365))
    return JsonResponse({"name": token.token}, status=201)


def look_up(request, name):
    token = OAuth2Validator()._load_access_token(name)
    return JsonResponse({"name": token.token}) if token else JsonResponse({}, status=404)


urlpatterns = [path("", lambda request: JsonResponse({"up": True})), path("grants", issue), path("grants/<name>", look_up)]
