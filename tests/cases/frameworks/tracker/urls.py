from django.urls import include, path
from drf_spectacular.views import SpectacularAPIView
from rest_framework import routers, serializers, viewsets

from . import models


def view_of(model, base=serializers.ModelSerializer):
    meta = type("Meta", (), {"model": model, "fields": "__all__"})
    serializer = type(f"{model.__name__}Serializer", (base,), {"Meta": meta})
    members = {"queryset": model.objects.all(), "serializer_class": serializer}
    return type(f"{model.__name__}View", (viewsets.ModelViewSet,), members)


router = routers.DefaultRouter()
router.register("projects", view_of(models.Project))
router.register("labels", view_of(models.Label))
router.register("milestones", view_of(models.Milestone))
router.register("tickets", view_of(models.Ticket))
router.register("comments", view_of(models.Comment, serializers.HyperlinkedModelSerializer))
router.register("expenses", view_of(models.Expense))

urlpatterns = [
    path("api/", include(router.urls)),
    path("api/schema/", SpectacularAPIView.as_view()),
    path("auth/", include("djoser.urls")),
    path("auth/", include("djoser.urls.authtoken")),
]
