"""A Django project that migrates, uses the ORM and the admin site, and goes on after a switchover. A failed check ends it."""
import datetime
import os
import pathlib
import sys
from decimal import Decimal

import django
from django.conf import settings
from django.core.management import call_command

pathlib.Path('shop/migrations').mkdir(parents=True)
pathlib.Path('shop/__init__.py').touch()
pathlib.Path('shop/migrations/__init__.py').touch()
pathlib.Path('shop/models.py').write_text('''
from django.db import models

class Customer(models.Model):
    email = models.EmailField(unique=True)
    name = models.CharField(max_length=40, db_index=True)
    profile = models.JSONField(null=True)

class Order(models.Model):
    customer = models.ForeignKey(Customer, models.CASCADE)
    total = models.DecimalField(max_digits=8, decimal_places=2)
    quantity = models.PositiveIntegerField(default=1)
    placed = models.DateTimeField()
    wait = models.DurationField()
''')
sys.path.insert(0, os.getcwd())
settings.configure(
    DATABASES={'default': {
        'ENGINE': 'django.db.backends.mysql', 'HOST': '127.0.0.1', 'OPTIONS': {'charset': 'utf8mb4'}, 'CONN_MAX_AGE': None,
        **{name: os.environ['DB_' + name] for name in ('PORT', 'USER', 'PASSWORD', 'NAME')},
    }},
    INSTALLED_APPS=['shop'] + ['django.contrib.' + app for app in ('admin', 'auth', 'contenttypes', 'sessions', 'messages')],
    MIDDLEWARE=['django.contrib.sessions.middleware.SessionMiddleware', 'django.contrib.auth.middleware.AuthenticationMiddleware',
                'django.contrib.messages.middleware.MessageMiddleware'],
    TEMPLATES=[{'BACKEND': 'django.template.backends.django.DjangoTemplates', 'APP_DIRS': True, 'OPTIONS': {'context_processors': [
        'django.template.context_processors.request', 'django.contrib.auth.context_processors.auth',
        'django.contrib.messages.context_processors.messages']}}],
    ROOT_URLCONF=__name__, SECRET_KEY='test', ALLOWED_HOSTS=['testserver'], STATIC_URL='/static/', USE_TZ=True, TIME_ZONE='Europe/Berlin',
    DEFAULT_AUTO_FIELD='django.db.models.BigAutoField',
)
django.setup()

from django.contrib import admin
from django.contrib.auth.models import User
from django.db import IntegrityError, connection, transaction
from django.db.models import Count, F, Sum
from django.db.models.functions import TruncMonth
from django.test import Client
from django.urls import path
from shop.models import Customer, Order

admin.site.register(Customer, search_fields=['name'])
admin.site.register(Order, date_hierarchy='placed', list_filter=['customer'])
urlpatterns = [path('admin/', admin.site.urls)]


def check(actual, expected):
    assert actual == expected, f'{actual!r} is not {expected!r}'


def names(customers):
    return [customer.name for customer in customers]


call_command('makemigrations', 'shop', verbosity=0)
call_command('migrate', verbosity=0)
emile = Customer.objects.create(email='émile@example.org', name='Émile', profile={'tags': ['a'], 'note': None})
Customer.objects.bulk_create([Customer(email='zoe@example.org', name='zoe', profile={'age': 30}), Customer(email='dora@example.org', name='Dora')])
start = datetime.datetime(2024, 1, 31, 23, 30, tzinfo=datetime.timezone.utc)
for days in (0, 1, 40):
    Order.objects.create(customer=emile, total=Decimal('10.10'), placed=start + datetime.timedelta(days), wait=datetime.timedelta(days))
browser = Client()
browser.force_login(User.objects.create_superuser('admin'))
session = connection.connection

print('switch over', flush=True)
sys.stdin.readline()

with transaction.atomic():
    Order.objects.select_for_update().filter(customer__name='emile').update(quantity=F('quantity') + 1)
    try:
        with transaction.atomic():
            Customer.objects.create(email='EMILE@example.org', name='Again')
        sys.exit('the duplicate was accepted')
    except IntegrityError as error:
        assert error.args[1].startswith("Duplicate entry 'EMILE@example.org' for key 'shop_customer.email'"), error
check(names(Customer.objects.order_by('name')), ['Dora', 'Émile', 'zoe'])
check(names(Customer.objects.filter(name__istartswith='EMI')), ['Émile'])
check(names(Customer.objects.filter(name__startswith='Z')), [])
check(names(Customer.objects.filter(profile={'note': None, 'tags': ['a']})), ['Émile'])
check(names(Customer.objects.filter(profile__note=None)), ['Émile'])
check(names(Customer.objects.filter(profile__age__gt=18)), ['zoe'])
check(Order.objects.aggregate(sum=Sum(F('total') * F('quantity'), output_field=Order.total.field)), {'sum': Decimal('60.60')})
check(Order.objects.filter(placed__lt=start + F('wait') + datetime.timedelta(seconds=1)).count(), 3)
months = Order.objects.annotate(month=TruncMonth('placed')).values('month').annotate(count=Count('id')).order_by('month')
check([(row['month'].month, row['count']) for row in months], [(2, 2), (3, 1)])
check(browser.post('/admin/shop/customer/add/', {'email': 'new@example.org', 'name': 'New', 'profile': '{"a": 1}'}).status_code, 302)
for page in ('', 'shop/customer/?q=emile', 'shop/order/', 'shop/order/?placed__year=2024', 'auth/user/1/change/'):
    check(browser.get('/admin/' + page).status_code, 200)
check(emile.delete()[0], 4)
call_command('migrate', 'auth', 'zero', verbosity=0)
assert connection.connection is session, 'Django reconnected'
print('done')
