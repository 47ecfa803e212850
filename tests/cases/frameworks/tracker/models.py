from django.contrib.auth.models import User
from django.db import models


class Model(models.Model):
    class Meta:
        abstract = True
        ordering = ("id",)


class Project(Model):
    name = models.CharField(max_length=60, unique=True)
    slug = models.SlugField(unique=True)
    owner = models.ForeignKey(User, models.CASCADE)


class Label(Model):
    name = models.CharField(max_length=20)
    color = models.CharField(max_length=7)


class Milestone(Model):
    project = models.ForeignKey(Project, models.CASCADE)
    title = models.CharField(max_length=60)
    due = models.DateField()


class Ticket(Model):
    project = models.ForeignKey(Project, models.CASCADE)
    labels = models.ManyToManyField(Label)
    title = models.CharField(max_length=100)
    body = models.TextField(blank=True)
    priority = models.IntegerField(choices=[(1, "low"), (2, "high")])


class Comment(Model):
    ticket = models.ForeignKey(Ticket, models.CASCADE)
    text = models.TextField()


class Expense(Model):
    ticket = models.ForeignKey(Ticket, models.CASCADE)
    amount = models.DecimalField(max_digits=6, decimal_places=2)
    purpose = models.CharField(max_length=40)
