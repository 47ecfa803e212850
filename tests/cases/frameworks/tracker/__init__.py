"""An issue tracker in Django REST framework, with the sign-up and the tokens of Djoser."""
